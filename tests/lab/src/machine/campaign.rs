//! A kill campaign, which shows that `down` leaves nothing of a cluster, at whatever point `up` was killed.
//!
//! Only the program itself gets SIGKILL, so the commands that it has started keep running for a while, as
//! they do after an out-of-memory kill. Kill points are spread over the lines of the record and not over
//! time, because most of the time is spent waiting. Every other kill hits while such a command is running.

use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use dev::machine::{ClusterName, DownError, ExecError, Lab, LabError, THIS_PROGRAM, record_path};
use dev::progress::Progress;

use super::host_view::{HostView, ViewError};

/// The longest that `down` may take on a busy host.
const DOWN_LIMIT: Duration = Duration::from_secs(60);
/// The time within which the kernel finishes cleaning up and orphans are reaped.
const SETTLE: Duration = Duration::from_secs(5);
const KILL_POINT_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A campaign: which cluster is made and removed, how, and how often.
#[derive(Debug)]
pub struct Campaign<'a> {
    pub lab: &'a Lab,
    /// The name of the cluster, which must not exist yet.
    pub cluster: ClusterName,
    /// The arguments with which this program creates the cluster's machines.
    pub up: &'a [String],
    /// The arguments with which this program removes them.
    pub down: &'a [String],
    /// Number of kills.
    pub kills: u32,
    /// The random seed. The same seed gives the same kill points.
    pub seed: u64,
}

/// A campaign that can't be carried out, or that has found a fault.
#[derive(Debug, thiserror::Error)]
pub enum CampaignError {
    /// The program can't be run again.
    #[error("can't run the program with {arguments:?}")]
    Run { arguments: Vec<String>, source: io::Error },
    /// The program failed without having been killed.
    #[error("the program with {arguments:?} ended with {status} although nobody killed it")]
    Failed { arguments: Vec<String>, status: std::process::ExitStatus },
    /// The host can't be inspected.
    #[error(transparent)]
    View(#[from] ViewError),
    /// The lab can't be read.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// A machine can't be queried.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// Removing the cluster failed.
    #[error("kill {kill} ({point}): the cluster can't be removed")]
    Down { kill: u32, point: String, source: DownError },
    /// Removing the cluster took too long.
    #[error("kill {kill} ({point}): removing the cluster took {seconds:.1} s")]
    Slow { kill: u32, point: String, seconds: f64 },
    /// Something was left behind.
    #[error("kill {kill} ({point}): left behind:\n{}", left.join("\n"))]
    Left { kill: u32, point: String, left: Vec<String> },
    /// An uninterrupted run created nothing visible on the host, so finding no leftovers would prove nothing.
    #[error("an unbroken run made nothing that can be seen on the host")]
    Blind,
    /// A run after a kill didn't bring all machines up.
    #[error("kill {kill} ({point}): the next run brought up {found} of {expected} machines")]
    NotResumed {
        kill: u32,
        point: String,
        /// The number of running machines.
        found: usize,
        expected: usize,
    },
}

/// What comes after a kill of `up`.
#[derive(Clone, Copy, Debug)]
enum Sequel {
    /// `down`.
    Down,
    /// `down`, killed too, and `down` again.
    KilledDown,
    /// `up` to its end, and `down`.
    Resume,
}

/// When exactly to kill the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    /// At once.
    Any,
    /// As soon as the program is running a command, which then outlives it.
    WithinCommand,
}

/// The measurements of an uninterrupted run, from which the kill points are chosen.
struct Unbroken {
    lines: usize,
    took: Duration,
    machines: usize,
}

/// Runs a campaign.
pub fn run(campaign: &Campaign<'_>, progress: &mut dyn Progress) -> Result<(), CampaignError> {
    let mut random = fastrand::Rng::with_seed(campaign.seed);
    progress.tell(&format!("campaign: {} kills, seed {}", campaign.kills, campaign.seed));
    // `ip` creates a permanent mount along with a host's first namespace, so do one full run before taking
    // the baseline.
    campaign.finish(campaign.down)?;
    let unbroken = campaign.run_unbroken(progress)?;
    let before = HostView::observe(campaign.lab)?;
    for kill in 1..=campaign.kills {
        let lines = random.usize(..=unbroken.lines);
        // Prefer short delays, because most resources are created soon after they are recorded.
        let delay = unbroken.took.mul_f64(random.f64() * random.f64());
        let moment = if random.bool() { Moment::Any } else { Moment::WithinCommand };
        let hit = campaign.kill_up(lines, delay, moment)?;
        let point = format!("after {lines} lines and {:.0} ms, {hit}", delay.as_secs_f64() * 1000.0);
        let sequel = match kill % 4 {
            1 | 3 => Sequel::Down,
            2 => Sequel::KilledDown,
            _ => Sequel::Resume,
        };
        match sequel {
            Sequel::Down => {}
            Sequel::KilledDown => {
                let mut down = campaign.start(campaign.down)?;
                std::thread::sleep(Duration::from_secs(1).mul_f64(random.f64()));
                campaign.end(&mut down, campaign.down)?;
            }
            Sequel::Resume => {
                campaign.finish(campaign.up)?;
                let found = campaign.running()?;
                if found != unbroken.machines {
                    return Err(CampaignError::NotResumed {
                        kill,
                        point,
                        found,
                        expected: unbroken.machines,
                    });
                }
            }
        }
        let took = campaign.down_and_compare(kill, &point, &before)?;
        progress.tell(&format!("kill {kill}: {point}; {sequel:?}: nothing left after {took:.2} s"));
    }
    Ok(())
}

impl Campaign<'_> {
    fn run_unbroken(&self, progress: &mut dyn Progress) -> Result<Unbroken, CampaignError> {
        let before = HostView::observe(self.lab)?;
        let begin = Instant::now();
        self.finish(self.up)?;
        let took = begin.elapsed();
        let made = HostView::observe(self.lab)?.beyond(&before);
        let (lines, machines) = (self.recorded_lines(), self.running()?);
        if made.is_empty() || machines == 0 {
            return Err(CampaignError::Blind);
        }
        let down = self.down_and_compare(0, "unbroken run", &before)?;
        progress.tell(&format!(
            "unbroken: {machines} machines up in {:.1} s, {} things on the host, {lines} lines; down in {down:.2} s",
            took.as_secs_f64(),
            made.len()
        ));
        Ok(Unbroken { lines, took, machines })
    }

    /// Kills an `up` a while after its record has reached a number of lines, and returns what the kill hit.
    fn kill_up(&self, lines: usize, delay: Duration, moment: Moment) -> Result<&'static str, CampaignError> {
        let mut up = self.start(self.up)?;
        let failed = |source| CampaignError::Run { arguments: self.up.to_vec(), source };
        while self.recorded_lines() < lines && up.try_wait().map_err(failed)?.is_none() {
            std::thread::sleep(KILL_POINT_POLL_INTERVAL);
        }
        std::thread::sleep(delay);
        while moment == Moment::WithinCommand
            && !has_child(up.id())
            && up.try_wait().map_err(failed)?.is_none()
        {
            std::hint::spin_loop();
        }
        self.end(&mut up, self.up)
    }

    /// Kills a run, unless it has already finished.
    fn end(&self, child: &mut Child, arguments: &[String]) -> Result<&'static str, CampaignError> {
        let failed = |source| CampaignError::Run { arguments: arguments.to_vec(), source };
        if let Some(status) = child.try_wait().map_err(failed)? {
            return if status.success() {
                Ok("at its end")
            } else {
                Err(CampaignError::Failed { arguments: arguments.to_vec(), status })
            };
        }
        let within = has_child(child.id());
        child.kill().map_err(failed)?;
        child.wait().map_err(failed)?;
        Ok(if within { "within a command" } else { "on its way" })
    }

    fn down_and_compare(&self, kill: u32, point: &str, before: &HostView) -> Result<f64, CampaignError> {
        let begin = Instant::now();
        let down = self.lab.down(&self.cluster);
        down.map_err(|source| CampaignError::Down { kill, point: point.to_owned(), source })?;
        let took = begin.elapsed();
        if took > DOWN_LIMIT {
            return Err(CampaignError::Slow { kill, point: point.to_owned(), seconds: took.as_secs_f64() });
        }
        loop {
            let left = HostView::observe(self.lab)?.beyond(before);
            if left.is_empty() {
                return Ok(took.as_secs_f64());
            }
            if begin.elapsed() > took + SETTLE {
                return Err(CampaignError::Left { kill, point: point.to_owned(), left });
            }
            std::thread::sleep(KILL_POINT_POLL_INTERVAL * 50);
        }
    }

    fn running(&self) -> Result<usize, CampaignError> {
        let mut running = 0;
        for machine in self.lab.machines(&self.cluster)? {
            running += usize::from(machine.is_running()?);
        }
        Ok(running)
    }

    fn recorded_lines(&self) -> usize {
        let path = record_path(&self.lab.cluster_directory(&self.cluster));
        count_lines(&path)
    }

    fn start(&self, arguments: &[String]) -> Result<Child, CampaignError> {
        Command::new(THIS_PROGRAM)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .map_err(|source| CampaignError::Run { arguments: arguments.to_vec(), source })
    }

    fn finish(&self, arguments: &[String]) -> Result<(), CampaignError> {
        let status = self.start(arguments)?.wait();
        let status = status.map_err(|source| CampaignError::Run { arguments: arguments.to_vec(), source })?;
        if status.success() {
            Ok(())
        } else {
            Err(CampaignError::Failed { arguments: arguments.to_vec(), status })
        }
    }
}

/// Whether any thread of a process has started a process that hasn't been waited for.
fn has_child(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads
        .map(|thread| std::fs::read_to_string(thread.path().join("children")).unwrap_or_default())
        .any(|children| !children.is_empty())
}

fn count_lines(path: &Path) -> usize {
    let text = std::fs::read(path).unwrap_or_default();
    text.iter().filter(|byte| **byte == b'\n').count()
}
