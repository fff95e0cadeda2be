//! The cgroup driver of Docker Engine, which kubelets use through cri-dockerd.

use cri::CgroupDriver;
use host::Observe;
use host::service::Query;
use serde_json::{Map, Value};

use super::containerd::Unfit;

pub const CONFIG: &str = "/etc/docker/daemon.json";

const OPTIONS: &str = "exec-opts";
const DRIVER: &str = "native.cgroupdriver=";

/// Sets the cgroup driver in daemon.json.
pub fn with_driver(config: &str, driver: CgroupDriver) -> Result<String, Unfit> {
    let mut settings: Map<String, Value> = match config.trim() {
        "" => Map::new(),
        text => serde_json::from_str(text).map_err(|e| Unfit::Malformed(e.to_string()))?,
    };
    let options = settings.entry(OPTIONS).or_insert_with(|| Value::Array(Vec::new()));
    let options = options.as_array_mut().ok_or(Unfit::Shape(OPTIONS))?;
    options.retain(|option| option.as_str().is_none_or(|option| !option.starts_with(DRIVER)));
    options.push(format!("{DRIVER}{}", driver.name()).into());
    Ok(format!("{:#}\n", Value::Object(settings)))
}

/// Fails unless Docker says that its restart stops no container.
pub fn require_harmless_restart(host: &dyn Observe) -> Result<(), Unfit> {
    let answer = host.query(Query::DockerContainersAtRisk).ok().filter(|answer| answer.success);
    let consequence = match answer.and_then(|answer| answer.stdout.trim().parse::<u64>().ok()) {
        Some(0) => return Ok(()),
        Some(count) => format!("that would stop its running containers: {count}"),
        None => "`docker info` does not show whether that would stop containers".into(),
    };
    Err(Unfit::Effect {
        reason: format!("Docker must restart to use the systemd cgroup driver, and {consequence}"),
        help: format!(
            "stop the containers that `docker ps` lists, or set \"live-restore\": true in {CONFIG} and run: systemctl reload docker"
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn docker_restarts_only_if_that_is_known_to_stop_nothing() {
        let is_allowed = |(success, count)| {
            let mut host = FakeHost::ready();
            host.says("DockerContainersAtRisk", output(success, count));
            require_harmless_restart(&host).is_ok()
        };
        assert_eq!([(true, "0\n"), (true, "2\n"), (false, "0\n")].map(is_allowed), [true, false, false]);
    }

    #[test]
    fn other_settings_stay() {
        let check = |config: &str, expected: &str| {
            let written = with_driver(config, CgroupDriver::Systemd).unwrap();
            let expected: Value = serde_json::from_str(expected).unwrap();
            assert_eq!(serde_json::from_str::<Value>(&written).unwrap(), expected, "{config}");
            assert_eq!(with_driver(&written, CgroupDriver::Systemd).unwrap(), written);
        };
        check("", r#"{"exec-opts": ["native.cgroupdriver=systemd"]}"#);
        check(
            r#"{"log-driver": "journald", "exec-opts": ["native.cgroupdriver=cgroupfs", "a=b"]}"#,
            r#"{"log-driver": "journald", "exec-opts": ["a=b", "native.cgroupdriver=systemd"]}"#,
        );
        assert!(matches!(with_driver("[]", CgroupDriver::Systemd), Err(Unfit::Malformed(_))));
        let wrong = with_driver(r#"{"exec-opts": 1}"#, CgroupDriver::Systemd);
        assert_eq!(wrong, Err(Unfit::Shape("exec-opts")));
    }
}
