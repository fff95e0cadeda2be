//! `cargo xtask campaign power-cuts`: checks that manifests and records survive a power loss while they are written.
//!
//! They are written to an ext4 image, which is copied at many moments. Each copy holds what a disk would hold after a power
//! loss at that moment. The mount options turn off ext4's safeguards, which by default flush data that a program has not
//! synced.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use rustix::thread::UnshareFlags;
use serde::Deserialize;

use super::build;
use super::test::expect;
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] =
    &[Flag { name: "--cuts", value: Some("N"), help: "how often the power fails (default: 100)" }];

const OPTIONS: &str = "loop,data=writeback,noauto_da_alloc";
const IMAGE_SIZE: u64 = 32 << 20;

/// The contents of a copy of the disk, as `careful-writer` reports them.
#[derive(Deserialize)]
struct Remains {
    /// The version of each manifest, or `None` for an incomplete one.
    manifests: Vec<Option<u64>>,
    /// The version of the control file, which is written without precautions.
    careless: Option<u64>,
    /// The last version that the record says is complete.
    recorded: u64,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let writer = build::tool("careful-writer")?;
    let progress = Progress::begin();
    let scratch = std::env::temp_dir().join(format!("kubewright-power-cuts-{}", std::process::id()));
    let outcome = cut(&progress, &writer, &scratch, arguments.count("--cuts", 100)?);
    // The mounts are in this process's own namespace, and disappear with it.
    let _: std::io::Result<()> = std::fs::remove_dir_all(&scratch);
    outcome
}

fn cut(progress: &Progress, program: &Path, scratch: &Path, cuts: u64) -> Result<ExitCode, Error> {
    let (disk, copy) = (scratch.join("disk"), scratch.join("copy"));
    let (live, after) = (scratch.join("live"), scratch.join("after"));
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| Error::File { path, source }
    };
    // SAFETY: this thread is the only one, and nothing has been opened that the mounts concern.
    unsafe { rustix::thread::unshare_unsafe(UnshareFlags::NEWNS) }.map_err(|e| failed(scratch)(e.into()))?;
    command("mount", &["--make-rprivate", "/"])?;
    for directory in [&live, &after] {
        std::fs::create_dir_all(directory).map_err(failed(directory))?;
    }
    let image = std::fs::File::create(&disk).map_err(failed(&disk))?;
    image.set_len(IMAGE_SIZE).map_err(failed(&disk))?;
    command("mkfs.ext4", &["-q", "-F", &disk.to_string_lossy()])?;
    command("mount", &["-o", OPTIONS, &disk.to_string_lossy(), &live.to_string_lossy()])?;
    let mut writer = Command::new(program)
        .args(["write".as_ref(), live.as_os_str()])
        .stdout(Stdio::piped())
        .spawn()
        .map_err(failed(scratch))?;
    let told = listen(&mut writer);
    for _ in 0..1000 {
        if told.load(Ordering::SeqCst) > 0 {
            break;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    let (mut torn, mut between) = (0, 0);
    for number in 0..cuts {
        // Vary the delay, so that each cut hits another moment of the writer's work.
        std::thread::sleep(Duration::from_micros(40_000 + number * 1_370));
        let pid = Pid::from_child(&writer);
        kill_process(pid, Signal::STOP).map_err(|e| failed(scratch)(e.into()))?;
        let acknowledged = told.load(Ordering::SeqCst);
        std::fs::copy(&disk, &copy).map_err(failed(&copy))?;
        kill_process(pid, Signal::CONT).map_err(|e| failed(scratch)(e.into()))?;
        command("mount", &["-o", OPTIONS, &copy.to_string_lossy(), &after.to_string_lossy()])?;
        let remains = look(program, &after)?;
        command("umount", &[&after.to_string_lossy()])?;
        let Remains { manifests, careless, recorded } = remains;
        let found = format!("{manifests:?}, recorded: {recorded}, acknowledged: {acknowledged}");
        let whole: Option<Vec<u64>> = manifests.into_iter().collect();
        expect("every manifest is whole", whole.is_some(), &found)?;
        let whole = whole.unwrap_or_default();
        let is_due = |version: &u64| (acknowledged..=recorded + 1).contains(version);
        expect(
            "what was acknowledged is there",
            whole.iter().all(is_due) && recorded >= acknowledged,
            &found,
        )?;
        torn += u64::from(careless.is_none_or(|version| version < acknowledged));
        between += u64::from(whole.iter().any(|version| Some(version) != whole.first()));
    }
    let _: std::io::Result<()> = writer.kill();
    let _ = writer.wait();
    command("umount", &[&live.to_string_lossy()])?;
    expect("a file that is written without care is damaged now and then", torn > 0, "it never was")?;
    progress.tell(&format!(
        "{cuts} power cuts, {between} of them between two manifests: every manifest whole, every acknowledged entry of the record \
         there; a file written without care was damaged {torn} times"
    ));
    Ok(ExitCode::SUCCESS)
}

/// Tracks the last version that the writer has acknowledged.
fn listen(writer: &mut Child) -> Arc<AtomicU64> {
    let told = Arc::new(AtomicU64::new(0));
    if let Some(output) = writer.stdout.take() {
        let told = Arc::clone(&told);
        std::thread::spawn(move || {
            let versions = BufReader::new(output).lines().map_while(Result::ok);
            versions
                .filter_map(|line| line.parse().ok())
                .for_each(|version| told.store(version, Ordering::SeqCst));
        });
    }
    told
}

fn look(program: &Path, disk: &Path) -> Result<Remains, Error> {
    let command = || format!("{} read {}", program.display(), disk.display());
    let failed = |source| Error::Build { command: command(), source };
    let output =
        Command::new(program).arg("read").arg(disk).stderr(Stdio::inherit()).output().map_err(failed)?;
    if !output.status.success() {
        return Err(Error::BuildFailed { command: command() });
    }
    serde_json::from_slice(&output.stdout).map_err(|source| failed(source.into()))
}

fn command(program: &str, arguments: &[&str]) -> Result<(), Error> {
    let line = [&[program], arguments].concat().join(" ");
    let status = Command::new(program).args(arguments).status();
    if status.map_err(|source| Error::Build { command: line.clone(), source })?.success() {
        Ok(())
    } else {
        Err(Error::BuildFailed { command: line })
    }
}
