//! The address of a repository of packages, and the files that give it to a package manager. Only root can read its login.

use cluster::api::login::{Login, has_login};
use host::packages::{PackageManager, REPOSITORY};
use kubeadm::observed::packages::EXCLUDED;

/// Where Kubernetes publishes packages.
pub const PUBLISHED: &str = "https://pkgs.k8s.io/core:/stable:";
pub(super) const APT_LIST: &str = "/etc/apt/sources.list.d/kubernetes.list";
/// apt takes the first login that fits, so this file comes before those for a whole server.
pub(super) const APT_LOGIN: &str = "/etc/apt/auth.conf.d/00-kubewright-kubernetes.conf";
/// The path of the repository key on rpm-based distributions.
pub(super) const RPM_KEY: &str = "/etc/pki/rpm-gpg/RPM-GPG-KEY-kubernetes";

/// The base URL of a repository, with one directory per minor version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepositoryAddress {
    /// The URL without its login, and without a slash at the end.
    pub url: String,
    /// What the repository asks for.
    pub login: Option<Login>,
}

/// A file of a package manager.
pub(super) struct RepositoryFile {
    pub path: String,
    pub mode: u32,
    pub content: Vec<u8>,
}

impl RepositoryFile {
    fn public(path: &str, content: impl Into<Vec<u8>>) -> Self {
        Self { path: path.into(), mode: 0o644, content: content.into() }
    }

    fn private(path: &str, content: impl Into<Vec<u8>>) -> Self {
        Self { mode: 0o600, ..Self::public(path, content) }
    }

    /// The file that names the Kubernetes repository. It is private if a URL in it has a login.
    pub fn list(manager: PackageManager, content: impl Into<Vec<u8>>) -> Self {
        let (path, content) = (list_path(manager), content.into());
        if host::text::lossy(&content).split_whitespace().any(has_login) {
            Self::private(path, content)
        } else {
            Self::public(path, content)
        }
    }
}

impl RepositoryAddress {
    /// Reads a URL, and the text of a file with `USER:PASSWORD`. Refuses what would end the URL or the line in a package manager's
    /// file. No error repeats the input.
    pub fn parse(url: &str, login_file: Option<&str>) -> Result<Self, &'static str> {
        let (url, of_url) = Login::split(url.trim());
        let has_scheme = url.split_once(':').is_some_and(|(_, rest)| rest.starts_with('/'));
        if !has_scheme || url.contains(|c: char| c.is_whitespace() || c.is_control() || "#,\"".contains(c)) {
            return Err(
                "it must be one URL, such as https://mirror.example.com/kubernetes, without spaces, line ends, #, commas or quotes",
            );
        }
        let of_file = login_file.map(|text| Login::new(text.trim_end_matches(['\r', '\n'])));
        if of_url.is_some() && of_file.is_some() {
            return Err("both the URL and a file have a login; remove it from the URL");
        }
        let login = of_url.or(of_file);
        if login.as_ref().is_some_and(|it| it.expose() == ":" || it.expose().contains(char::is_control)) {
            return Err("its login must be one line, USER:PASSWORD");
        }
        Ok(Self { url: url.trim_end_matches('/').into(), login })
    }

    pub(super) fn published() -> Self {
        Self { url: PUBLISHED.into(), login: None }
    }

    /// Puts the login into a URL of this repository.
    pub(super) fn with_login(&self, url: &str) -> String {
        self.login.as_ref().map_or_else(|| url.into(), |login| login.in_url(url))
    }

    /// The file from which apt reads the login, so that all users can read its list. It cannot hold an empty word or a space.
    pub(super) fn apt_login(&self) -> Option<RepositoryFile> {
        let (user, password) = self.login.as_ref()?.parts();
        let is_word = |text: &str| !text.is_empty() && !text.contains(char::is_whitespace);
        // apt compares the beginning of a URL, in whose path some of its releases escape other characters.
        let path = self.url.match_indices('/').nth(2).map_or(self.url.len(), |(begin, _)| begin);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/-._".contains(c);
        let (server, path) = self.url.split_at(path);
        let path = path.split(|c| !is_plain(c)).next()?;
        let line = format!("machine {server}{path} login {user} password {password}\n");
        (is_word(user) && is_word(password)).then(|| RepositoryFile::private(APT_LOGIN, line))
    }

    /// The files for apt and the directory `place`. The key is trusted for this repository only, and its extension tells apt
    /// whether it is armored.
    pub(super) fn for_apt(&self, place: &str, key: Vec<u8>) -> Vec<RepositoryFile> {
        let kind = if key.starts_with(b"-----BEGIN") { "asc" } else { "gpg" };
        let keyring = format!("/etc/apt/keyrings/kubernetes-apt-keyring.{kind}");
        let login = self.apt_login();
        let place = if login.is_some() { place.into() } else { self.with_login(place) };
        let list =
            RepositoryFile::list(PackageManager::Apt, format!("deb [signed-by={keyring}] {place} /\n"));
        login.into_iter().chain([RepositoryFile::public(&keyring, key), list]).collect()
    }

    /// The files for rpm-based managers. The key is a local file, because they would otherwise download it themselves, even over
    /// an insecure connection.
    pub(super) fn for_rpm(&self, manager: PackageManager, place: &str, key: Vec<u8>) -> Vec<RepositoryFile> {
        let text = |place: &str| {
            format!(
                "[{REPOSITORY}]\nname=Kubernetes\nbaseurl={place}\nenabled=1\ngpgcheck=1\ngpgkey=file://{RPM_KEY}\nexclude={EXCLUDED}\n"
            )
        };
        // dnf writes URLs into logs that all users can read. zypper has no fields for a login.
        let list = match self.login.as_ref().map(Login::parts).filter(|_| manager != PackageManager::Zypper) {
            Some((user, password)) => RepositoryFile::private(
                list_path(manager),
                format!("{}username={user}\npassword={password}\n", text(place)),
            ),
            None => RepositoryFile::list(manager, text(&self.with_login(place))),
        };
        vec![RepositoryFile::public(RPM_KEY, key), list]
    }
}

/// Returns the file that names the Kubernetes repository.
pub(super) fn list_path(manager: PackageManager) -> &'static str {
    match manager {
        PackageManager::Apt => APT_LIST,
        PackageManager::Zypper => "/etc/zypp/repos.d/kubernetes.repo",
        PackageManager::Dnf | PackageManager::Yum => "/etc/yum.repos.d/kubernetes.repo",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines with the password, which all have to be in private files.
    fn lines_with_password(manager: PackageManager, url: &str) -> Vec<String> {
        let address = RepositoryAddress::parse(url, None).unwrap();
        let place = format!("{}/v1.37/", address.url);
        let files = match manager {
            PackageManager::Apt => address.for_apt(&place, Vec::new()),
            _ => address.for_rpm(manager, &place, Vec::new()),
        };
        let mut lines = Vec::new();
        for file in files {
            let text = String::from_utf8(file.content).unwrap();
            assert_eq!(file.mode, if text.contains("hunter2") { 0o600 } else { 0o644 }, "{}", file.path);
            lines.extend(text.lines().filter(|line| line.contains("hunter2")).map(str::to_owned));
        }
        lines
    }

    #[test]
    fn only_root_can_read_the_login() {
        let url = "http://ann:hunter2%21@m:81/k8s/core:/stable:/";
        assert_eq!(
            lines_with_password(PackageManager::Apt, url),
            ["machine http://m:81/k8s/core login ann password hunter2!"]
        );
        assert_eq!(lines_with_password(PackageManager::Dnf, url), ["password=hunter2!"]);
        assert_eq!(lines_with_password(PackageManager::Zypper, url), [format!("baseurl={url}v1.37/")]);
        assert!(
            lines_with_password(PackageManager::Apt, "https://ann:hunter2%20a@m")[0]
                .ends_with("] https://ann:hunter2%20a@m/v1.37/ /")
        );
    }

    #[test]
    fn nothing_can_add_a_source_or_a_setting() {
        for (url, login_file) in [
            ("http://m\ndeb [trusted=yes] http://other", None),
            ("http://m/a\rgpgcheck=0", None),
            ("http://m / #", None),
            ("http://m,http://other", None),
            ("http://ann:a%0Agpgcheck=0@m", None),
            ("ann:hunter2@m", None),
            ("http://m", Some("ann:a\ngpgcheck=0\n")),
            ("http://m", Some("\n")),
            ("http://ann:a@m", Some("ann:a")),
        ] {
            assert!(RepositoryAddress::parse(url, login_file).is_err(), "{url:?} {login_file:?}");
        }
        assert_eq!(
            RepositoryAddress::parse("http://m/", Some("ann:a b\r\n")),
            RepositoryAddress::parse("http://ann:a%20b@m", None)
        );
    }
}
