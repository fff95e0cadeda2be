//! The version of Windows, facts about the machine, and the programs that Windows brings.

use std::io;
use std::num::NonZero;
use std::path::PathBuf;
use std::thread::available_parallelism;
use std::time::Duration;

use windows_sys::Win32::System::SystemInformation::{
    ComputerNamePhysicalDnsHostname, GetComputerNameExW, GetSystemDirectoryW, GlobalMemoryStatusEx,
    MEMORYSTATUSEX,
};

use super::{failed_to, narrow, registry, succeeded};
use crate::HostError;
use crate::commands::{self, Input, Invocation, Output};
use crate::facts::Facts;
use crate::portable::user_id;
use crate::windows::Version;

const VERSION_KEY: &str = r"SOFTWARE\Microsoft\Windows NT\CurrentVersion";
const PRODUCT_KEY: &str = r"SYSTEM\CurrentControlSet\Control\ProductOptions";
/// The product type of desktop editions. Servers and domain controllers have others.
const WORKSTATION: &str = "WinNT";
/// Room for a host name or the system's directory, in UTF-16 units.
const LONGEST_NAME: u32 = 260;

pub(crate) fn version() -> Result<Version, HostError> {
    let read = || {
        let build = registry::text(VERSION_KEY, "CurrentBuildNumber")?.and_then(|build| build.parse().ok());
        Ok(Version {
            is_server: registry::text(PRODUCT_KEY, "ProductType")?
                .is_some_and(|product| product != WORKSTATION),
            build: build.ok_or(io::ErrorKind::InvalidData)?,
            revision: registry::number(VERSION_KEY, "UBR")?.unwrap_or_default(),
        })
    };
    read().map_err(failed_to("read the version of Windows from the registry"))
}

pub(crate) fn facts() -> Result<Facts, HostError> {
    Ok(Facts {
        host_name: host_name().map_err(failed_to("read the host name"))?,
        // Every Windows that Rust supports calls itself 10.0.
        kernel_release: format!("10.0.{}", version()?.build),
        system: "Windows".into(),
        uid: user_id(),
        processors: available_parallelism().map_or(1, NonZero::get),
        memory: memory().map_err(failed_to("read the size of the memory"))?,
    })
}

/// The name that Go programs such as the kubelet see. `COMPUTERNAME` is cut to 15 characters.
fn host_name() -> io::Result<String> {
    let (mut name, mut length) = ([0; LONGEST_NAME as usize], LONGEST_NAME);
    // SAFETY: `name` has room for `length` units.
    succeeded(unsafe {
        GetComputerNameExW(ComputerNamePhysicalDnsHostname, name.as_mut_ptr(), &mut length)
    })?;
    Ok(narrow(&name))
}

fn memory() -> io::Result<u64> {
    let mut status = MEMORYSTATUSEX { dwLength: size_of::<MEMORYSTATUSEX>() as u32, ..Default::default() };
    // SAFETY: `status` outlives the call, and states its size.
    succeeded(unsafe { GlobalMemoryStatusEx(&mut status) })?;
    Ok(status.ullTotalPhys)
}

/// The directory `System32`.
pub(crate) fn system_directory() -> PathBuf {
    let mut path = [0; LONGEST_NAME as usize];
    // SAFETY: `path` has room for that many units.
    match unsafe { GetSystemDirectoryW(path.as_mut_ptr(), LONGEST_NAME) } {
        1..LONGEST_NAME => narrow(&path).into(),
        _ => r"C:\Windows\System32".into(),
    }
}

/// Runs a program of `System32`, whatever the search path says. Any status but 0 and `also_expected` is an error.
pub(super) fn run(
    invocation: &Invocation,
    also_expected: Option<i32>,
    limit: Duration,
) -> Result<Output, HostError> {
    let directory = system_directory();
    let program = directory.join(&invocation.program).with_extension("exe");
    let output = commands::run(&program, invocation, Input::EMPTY, &directory.to_string_lossy(), limit)?;
    if also_expected.is_some() && output.code == also_expected {
        return Ok(output);
    }
    // These programs write their errors to standard output.
    Output { stderr: format!("{}{}", output.stdout, output.stderr), ..output }.require_success(invocation)
}
