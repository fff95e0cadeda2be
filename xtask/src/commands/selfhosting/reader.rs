//! A client that reads continuously and records which requests failed.

use dev::machine::{Machine, Running};

use crate::error::Error;

/// Reads 20 times a second, each time over a new connection. It logs each request's start in milliseconds, its status, and
/// the number of retries. After a 503 it retries, as all Kubernetes clients do.
const READER: &str = r#"
cd /root
for part in certificate-authority client-certificate client-key; do
    sed -n "s/.* $part-data: //p" reader.conf | base64 -d >"$part"
done
url=${server:-$(sed -n 's/.* server: //p' reader.conf)}/api/v1/namespaces/default
try() {
    curl --silent --max-time 20 --cacert certificate-authority --cert client-certificate --key client-key \
        --output /dev/null --write-out '%{http_code}' "$url"
}
ask() {
    begin=$(date +%s%3N) repeated=0
    status=$(try)
    [ "$status" != 503 ] || { sleep 1; repeated=1; status=$(try); }
    echo "$begin $status $repeated"
}
while [ -e reader-runs ]; do
    ask &
    sleep 0.05
done >reader.log
wait
"#;

/// A running client.
pub struct Reader {
    machine: Machine,
    running: Running,
}

/// A request's start in milliseconds, the status of its last response (0 for none), and the number of retries.
pub type Answer = (u64, u16, usize);

impl Reader {
    pub fn begin(machine: &Machine, control_plane: &Machine, server: &str) -> Result<Self, Error> {
        machine.write_file(
            "/root/reader.conf",
            &control_plane.read_file("/etc/kubernetes/admin.conf")?,
            0o600,
        )?;
        machine.write_file("/root/reader-runs", b"", 0o600)?;
        let running = machine.command(&["bash", "-c", READER]).env("server", server).spawn()?;
        Ok(Self { machine: machine.clone(), running })
    }

    pub fn end(mut self) -> Result<Vec<Answer>, Error> {
        self.machine.command(&["rm", "/root/reader-runs"]).succeed()?;
        let path = "/root/reader.log";
        self.running.wait().map_err(|source| Error::File { path: path.into(), source })?;
        let log = String::from_utf8_lossy(&self.machine.read_file(path)?).into_owned();
        let answer = |line: &str| {
            let mut words = line.split(' ');
            Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?))
        };
        Ok(log.lines().filter_map(answer).collect())
    }
}

/// The number of failed requests in a time span, and the seconds from the first of them to the last.
pub fn failures(answers: &[Answer], from: u64, to: u64) -> (usize, f64) {
    let failed = || answers.iter().filter(|(begin, status, _)| (from..to).contains(begin) && *status != 200);
    let (first, last) = (failed().map(|(begin, ..)| *begin).min(), failed().map(|(begin, ..)| *begin).max());
    (failed().count(), first.zip(last).map_or(0.0, |(first, last)| (last - first) as f64 / 1000.0))
}
