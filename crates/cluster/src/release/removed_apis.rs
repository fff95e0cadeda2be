//! Versions of built-in APIs that were removed entirely, so that objects stored in them can no longer be read.

/// Each API with the minor version that removed it. APIs whose objects were always stored in another version
/// are left out.
const REMOVED: [(u64, &str); 3] = [
    (35, "storagemigration.k8s.io/v1alpha1"),
    (36, "scheduling.k8s.io/v1alpha1"),
    (37, "scheduling.k8s.io/v1alpha2"),
];

/// The APIs that an upgrade from one minor version to another removes.
pub fn removed_apis(from: u64, to: u64) -> impl Iterator<Item = &'static str> {
    REMOVED.into_iter().filter(move |(minor, _)| *minor > from && *minor <= to).map(|(_, api)| api)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_goes_on_the_way_counts() {
        assert_eq!(removed_apis(36, 37).collect::<Vec<_>>(), ["scheduling.k8s.io/v1alpha2"]);
        assert_eq!(removed_apis(37, 37).count(), 0);
    }

    /// Objects of these were stored in another version.
    const HARMLESS: [&str; 2] = ["autoscaling/v2beta1", "autoscaling/v2beta2"];

    #[test]
    fn every_api_that_a_release_drops_is_judged() {
        for pair in upstream::RELEASES.windows(2) {
            let kept: Vec<&str> = pair[1].section("apis").collect();
            for api in pair[0].section("apis").filter(|api| !kept.contains(api)) {
                let is_judged = HARMLESS.contains(&api) || REMOVED.iter().any(|(_, removed)| *removed == api);
                assert!(is_judged, "{} drops {api}", pair[1].version());
            }
        }
    }
}
