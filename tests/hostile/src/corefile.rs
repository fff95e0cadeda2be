//! Corefiles: the configuration of an installed CoreDNS.

use cluster::artifacts::addons::corefile::{ExistingCoreDns, plan_corefile};
use cluster::artifacts::addons::corefile_versions::Migration;
use cluster::release::Release;

/// A version of each kind: none, one whose Corefile needs no change, one whose Corefile would.
const VERSIONS: [&str; 3] = ["", "v1.14.6", "1.6.5"];

/// Plans the migration of a Corefile, and checks that an added comment does not change the plan.
pub fn check(input: &[u8]) {
    let corefile = String::from_utf8_lossy(input);
    let commented = format!("{corefile}\n# by hand\n");
    for version in VERSIONS {
        let plan = |corefile| {
            plan_corefile(
                Some(ExistingCoreDns { corefile, version }),
                &Migration::to_default_of(Release::newest()),
            )
        };
        assert_eq!(plan(&corefile), plan(&commented));
    }
}
