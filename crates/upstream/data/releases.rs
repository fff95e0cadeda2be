// Written by `cargo xtask upstream`.

/// One release of each minor version of Kubernetes, the oldest first.
pub const RELEASES: &[Facts] = &[
    Facts { release: include_str!("1.34/release.txt"), types: include_str!("1.34/types.txt") },
    Facts { release: include_str!("1.35/release.txt"), types: include_str!("1.35/types.txt") },
    Facts { release: include_str!("1.36/release.txt"), types: include_str!("1.36/types.txt") },
    Facts { release: include_str!("1.37/release.txt"), types: include_str!("1.37/types.txt") },
    Facts { release: include_str!("1.38/release.txt"), types: include_str!("1.38/types.txt") },
];
/// [`NEWEST`] as a literal, for `concat!`.
#[macro_export]
macro_rules! newest { () => { "v1.38.0" } }
/// The version of the newest release that is no candidate.
pub const NEWEST: &str = newest!();
/// The version of the release before it.
pub const PREVIOUS: &str = "v1.37.4";
