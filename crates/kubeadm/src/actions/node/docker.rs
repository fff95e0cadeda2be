//! The cgroup driver of Docker Engine, which kubelets use through cri-dockerd.

use cri::CgroupDriver;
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

#[cfg(test)]
mod tests {
    use super::*;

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
