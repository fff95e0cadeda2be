//! A machine without files or programs. Under an overlay it is the host of a simulated node, or of a drill.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use host::commands::Output;
use host::facts::{Facts, Interface, Mount, NetworkFacts, Route};
use host::service::{Query, ServiceManager};
use host::{FileInfo, HostError, ListenError, Observe};

/// `join` needs an address to complete its configuration. This one is reserved for documentation, and never leaves the process.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// A machine that has nothing but this host name.
pub struct Blank<'a>(pub &'a str);

impl Observe for Blank<'_> {
    fn read(&self, _: &Path) -> Result<Option<Vec<u8>>, HostError> {
        Ok(None)
    }

    fn info(&self, _: &Path) -> Result<Option<FileInfo>, HostError> {
        Ok(None)
    }

    fn list(&self, _: &Path) -> Result<Option<Vec<OsString>>, HostError> {
        Ok(None)
    }

    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError> {
        Err(HostError::file("readlink", path, ErrorKind::NotFound))
    }

    fn canonical(&self, _: &Path) -> Result<Option<PathBuf>, HostError> {
        Ok(None)
    }

    fn find_program(&self, _: &str) -> Option<PathBuf> {
        None
    }

    fn searches(&self, _: &Path) -> bool {
        false
    }

    fn query(&self, _: Query<'_>) -> Result<Output, HostError> {
        Err(HostError::NoServiceManager)
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        None
    }

    fn facts(&self) -> Result<Facts, HostError> {
        let (host_name, system) = (self.0.to_owned(), "Linux".to_owned());
        Ok(Facts { host_name, system, kernel_release: String::new(), uid: 0, processors: 0, memory: 0 })
    }

    fn network(&self) -> Result<NetworkFacts, HostError> {
        let (name, everywhere) = ("eth0".to_owned(), (Ipv4Addr::UNSPECIFIED.into(), 0));
        let route = Route { destination: everywhere, gateway: None, interface: name.clone() };
        let addresses = vec![(ADDRESS.into(), 24)];
        let interface = Interface { name, up: true, loopback: false, point_to_point: false, addresses };
        Ok(NetworkFacts { interfaces: vec![interface], routes: Some(vec![route]) })
    }

    fn mounts(&self) -> Result<Vec<Mount>, HostError> {
        Ok(Vec::new())
    }

    fn free_space(&self, _: &Path) -> Result<u64, HostError> {
        Ok(u64::MAX)
    }

    fn is_read_only(&self, _: &Path) -> Result<bool, HostError> {
        Ok(false)
    }

    fn try_listen(&self, _: SocketAddr) -> Result<(), ListenError> {
        Ok(())
    }

    fn has_listener(&self, _: &Path) -> bool {
        false
    }

    fn lock_holder(&self, _: &Path) -> Result<Option<u32>, HostError> {
        Ok(None)
    }

    fn resolve(&self, _: &str) -> io::Result<Vec<IpAddr>> {
        Err(ErrorKind::NotFound.into())
    }
}
