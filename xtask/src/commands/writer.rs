//! A client that writes continuously and records which writes were acknowledged.

use std::time::Duration;

use dev::cluster::Cluster;
use dev::machine::{Machine, Running};

use crate::error::Error;

const LOG: &str = "/root/client.log";
const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
const KUBECONFIG: &str = "/root/client.conf";
/// The client writes as long as this file exists.
const SIGN: &str = "/root/client-runs";

/// Increments a counter in a ConfigMap. Logs one line per write: its number, the HTTP status, the time of the response in
/// milliseconds and, if reads are on, the value read back.
const SCRIPT: &str = r#"
cd /root
for part in certificate-authority client-certificate client-key; do
    sed -n "s/.* $part-data: //p" client.conf | base64 -d >"$part"
done
url=${server:-$(sed -n 's/.* server: //p' client.conf)}/api/v1/namespaces/default/configmaps/clock
ask() {
    curl --silent --max-time 2 --cacert certificate-authority --cert client-certificate --key client-key "$@" "$url"
}
while [ -e client-runs ]; do
    number=$((number + 1))
    status=$(ask --output /dev/null --write-out '%{http_code}' --request PATCH \
        --header 'Content-Type: application/merge-patch+json' --data "{\"data\":{\"number\":\"$number\"}}")
    time=$(date +%s%3N)
    [ -z "$reads" ] || read=$(ask | sed -n 's/.*"number": *"\([0-9]*\)".*/\1/p')
    echo "$number $status $time $read"
    sleep 0.03
done >client.log
"#;

/// A running client.
pub struct Writer {
    machine: Machine,
    running: Running,
}

/// Whether the client reads back what it has written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// After each write.
    Each,
    None,
}

/// The results of a client's writes.
#[derive(Debug, PartialEq, Eq)]
pub struct Writes {
    /// The number of the last acknowledged write.
    pub acknowledged: u64,
    /// The longest time between two acknowledgements.
    pub outage: Duration,
    /// The number of writes that were not acknowledged.
    pub failed: usize,
    /// The HTTP statuses of failures that a retry would not have fixed.
    pub refused: Vec<String>,
}

impl Writer {
    /// Starts the client on the first control-plane machine.
    pub fn begin(cluster: &Cluster<'_>) -> Result<Writer, Error> {
        cluster.kubectl(&["create", "configmap", "clock"])?;
        Self::begin_on(cluster.first()?, cluster.first()?, "", Reads::None)
    }

    /// Starts writing to the ConfigMap `clock` from `machine`, with the `admin.conf` of `control_plane`. If `server` is
    /// empty, the server in that file is used.
    pub fn begin_on(
        machine: &Machine,
        control_plane: &Machine,
        server: &str,
        reads: Reads,
    ) -> Result<Writer, Error> {
        machine.write_file(KUBECONFIG, &control_plane.read_file(ADMIN_CONF)?, 0o600)?;
        machine.write_file(SIGN, b"", 0o600)?;
        let reads = if reads == Reads::Each { "yes" } else { "" };
        let command = machine.command(&["bash", "-c", SCRIPT]).env("server", server).env("reads", reads);
        Ok(Writer { machine: machine.clone(), running: command.spawn()? })
    }

    /// Stops the client, and checks that the cluster has kept what it acknowledged.
    pub fn end(mut self, cluster: &Cluster<'_>) -> Result<Writes, Error> {
        let writes = self.stop()?;
        let kept =
            cluster.kubectl(&["get", "configmap", "clock", "--output", "jsonpath={.data.number}"])?.text();
        writes.check(kept.trim().parse().unwrap_or_default())?;
        Ok(writes)
    }

    /// Stops the client, and checks that no read returned a value older than the last acknowledged write.
    pub fn stop(&mut self) -> Result<Writes, Error> {
        self.machine.command(&["rm", SIGN]).succeed()?;
        let ended = |source| Error::File { path: LOG.into(), source };
        self.running.wait().map_err(ended)?;
        let log = String::from_utf8_lossy(&self.machine.read_file(LOG)?).into_owned();
        parse(&log).map_err(unexpected)
    }
}

/// The error for a log or a cluster that contradicts the acknowledgements.
pub fn unexpected(found: String) -> Error {
    Error::Scenario { fact: "acknowledged writes".into(), found }
}

impl Writes {
    /// Checks that the stored `number` is not older than the last acknowledged write.
    fn check(&self, number: u64) -> Result<(), Error> {
        if self.acknowledged <= number {
            Ok(())
        } else {
            Err(unexpected(format!("{} was acknowledged, and {number} is there", self.acknowledged)))
        }
    }
}

/// Parses a log with the number, the HTTP status and the time of each write, and optionally the value that was read back.
pub fn parse(log: &str) -> Result<Writes, String> {
    let mut acknowledged: Vec<(u64, u64)> = Vec::new();
    let (mut failed, mut refused) = (0, Vec::new());
    for line in log.lines() {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let [number, status, time, rest @ ..] = fields.as_slice() else { continue };
        let (Ok(number), Ok(time)) = (number.parse(), time.parse()) else { continue };
        failed += usize::from(*status != "200");
        match *status {
            "200" => acknowledged.push((number, time)),
            // There was no response, or one that a client should retry.
            "000" | "429" | "500" | "502" | "503" | "504" => {}
            other => refused.push(other.to_owned()),
        }
        let last = acknowledged.last().map_or(0, |(number, _)| *number);
        if let [read] = rest
            && read.parse().is_ok_and(|read: u64| read < last)
        {
            return Err(format!("{last} was acknowledged, and then {read} was read"));
        }
    }
    let gaps =
        acknowledged.iter().zip(acknowledged.iter().skip(1)).map(|((_, a), (_, b))| b.saturating_sub(*a));
    let outage = Duration::from_millis(gaps.max().ok_or_else(|| log.lines().take(5).collect::<String>())?);
    let acknowledged = acknowledged.last().map_or(0, |(number, _)| *number);
    Ok(Writes { acknowledged, outage, failed, refused })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outage_is_the_longest_time_between_acknowledgements() {
        let log = "1 200 1000 1\n2 200 1050 2\n3 000 1500\n4 403 2000\n5 200 3050 5\n6 000 9000\n";
        let expected = Writes {
            acknowledged: 5,
            outage: Duration::from_secs(2),
            failed: 3,
            refused: vec!["403".to_owned()],
        };
        assert_eq!(parse(log), Ok(expected));
        assert!(parse("1 000 5\n").is_err());
        assert!(parse("7 200 1000 6\n").is_err());
    }
}
