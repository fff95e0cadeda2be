use super::*;

#[test]
fn an_unknown_version_is_refused_before_anything_is_touched() {
    let cache = Path::new("/nonexistent");
    let error = ensure(cache, "v1.99.0", &mut |line: &str| panic!("{line}")).expect_err("a refusal");
    assert!(matches!(error, ComponentsError::UnknownRelease(_)), "{error}");
}
