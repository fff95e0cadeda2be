//! The defaults and rules of the configuration that depend on the operating system.
//!
//! Corresponds to the files `*_windows.go` of upstream's `constants` and `apis/kubeadm`.

use std::path::PathBuf;

use host::Observe;

use super::defaults;

/// The operating system on which a configuration is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    /// Also a Mac, where kubeadm has the same defaults.
    Linux,
    Windows,
}

impl System {
    /// The system of a host.
    pub fn of(host: &dyn Observe) -> Self {
        if host.windows().is_some() { Self::Windows } else { Self::Linux }
    }

    /// The container runtime endpoint that is used when none is detected.
    pub fn cri_socket(self) -> &'static str {
        match self {
            Self::Linux => defaults::CRI_SOCKET,
            Self::Windows => "npipe:////./pipe/containerd-containerd",
        }
    }

    pub(super) fn cri_socket_scheme(self) -> &'static str {
        match self {
            Self::Linux => defaults::CRI_SOCKET_SCHEME,
            Self::Windows => "npipe",
        }
    }

    pub(super) fn is_absolute(self, path: &str) -> bool {
        match (self, path.as_bytes()) {
            (_, [b'/', ..]) | (Self::Windows, [b'\\', ..]) => true,
            (Self::Windows, [drive, b':', b'/' | b'\\', ..]) => drive.is_ascii_alphabetic(),
            _ => false,
        }
    }

    /// A configured path in the form that this program uses on every system: with slashes, and without the drive `C:`. One file
    /// then has one name in the records.
    pub fn path(self, configured: &str) -> PathBuf {
        if self == Self::Linux {
            return configured.into();
        }
        let slashed = configured.replace('\\', "/");
        match slashed.split_once(':') {
            Some(("C" | "c", rest)) if rest.starts_with('/') => rest.into(),
            _ => slashed.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::print;

    #[test]
    fn windows_has_more_absolute_paths() {
        let check = |path: &str, on_linux: bool, on_windows: bool| {
            let found = [System::Linux, System::Windows].map(|system| system.is_absolute(path));
            assert_eq!(found, [on_linux, on_windows], "{path}");
        };
        check("/etc", true, true);
        check(r"\etc", false, true);
        check("C:/etc", false, true);
        check(r"d:\etc", false, true);
        check("C:etc", false, false);
        check("1:/etc", false, false);
        check("", false, false);
    }

    #[test]
    fn a_file_on_windows_has_one_name() {
        let check = |system: System, configured: &str, expected: &str| {
            assert_eq!(system.path(configured).to_str(), Some(expected));
        };
        check(System::Windows, "C:/etc/ca.crt", "/etc/ca.crt");
        check(System::Windows, r"c:\etc\ca.crt", "/etc/ca.crt");
        check(System::Windows, r"\etc\ca.crt", "/etc/ca.crt");
        check(System::Windows, r"D:\etc\ca.crt", "D:/etc/ca.crt");
        check(System::Linux, r"/etc/a\b.crt", r"/etc/a\b.crt");
    }

    #[test]
    fn the_printed_defaults_of_windows_have_a_pipe_and_a_drive() {
        let pipe = "criSocket: npipe:////./pipe/containerd-containerd\n";
        let join = print::join_defaults("WIN1", System::Windows, crate::api::PublishedSecrets::Used).unwrap();
        assert!(
            join.contains("\ncaCertPath: C:/etc/kubernetes/pki/ca.crt\n") && join.contains(pipe),
            "{join}"
        );
        assert!(print::reset_defaults(System::Windows).unwrap().contains(pipe));
    }
}
