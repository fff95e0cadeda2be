//! Reads the variables of `kube-up.sh`, which once created multi-zone clusters, as flags of `cluster up`, `scale` and `down`.

use super::Invocation;

const PROVIDER: &str = "KUBERNETES_PROVIDER";
const GCE_ZONE: &str = "KUBE_GCE_ZONE";
const AWS_ZONE: &str = "KUBE_AWS_ZONE";
const MULTIZONE: &str = "MULTIZONE";

/// Each variable with the flag that it sets, if any. If two variables set the same flag, the first one wins.
pub const VARIABLES: [(&str, &str); 8] = [
    (PROVIDER, "provider"),
    (GCE_ZONE, "zone"),
    (AWS_ZONE, "zone"),
    (MULTIZONE, ""),
    ("KUBE_USE_EXISTING_MASTER", "use-existing-control-plane"),
    ("MASTER_INTERNAL_IP", "control-plane-address"),
    ("KUBE_SUBNET_CIDR", "subnet"),
    ("NUM_NODES", "workers"),
];
const COMMANDS: [&[&str]; 3] = [&["cluster", "up"], &["cluster", "scale"], &["cluster", "down"]];

impl Invocation {
    /// Sets the flags that were not given from the variables in `values`, and adds a notice for each.
    pub fn read_variables(&mut self, values: &[(String, String)]) -> Result<(), String> {
        if !COMMANDS.contains(&self.command.as_slice()) {
            return Ok(());
        }
        let value_of = |variable: &str| {
            values.iter().find(|(name, _)| name == variable).map(|(_, value)| value.as_str())
        };
        if value_of(MULTIZONE).is_some_and(|value| value != "true") {
            self.notices.push(format!(
                "note: {MULTIZONE} cannot be turned off; nodes always get the labels of their zones"
            ));
        }
        let has_aws_zone = value_of(PROVIDER) == Some("aws") && value_of(AWS_ZONE).is_some();
        for (variable, flag) in VARIABLES {
            let Some(value) = value_of(variable) else { continue };
            if self.flags.is_typed(flag) || variable == GCE_ZONE && has_aws_zone {
                continue;
            }
            self.flags.give(flag, value).map_err(|e| format!("{variable}={value:?} is not valid: {e}"))?;
            if self.flags.is_typed(flag) {
                self.notices.push(format!("note: {variable} counts as --{flag} {value}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::CalledAs;

    use super::super::{Edition, Invocation, Parsed, names, parse};

    fn run(line: &str) -> Invocation {
        let words: Vec<_> = line.split(' ').map(Into::into).collect();
        match parse(Edition::newest(CalledAs::Kubewright), &words) {
            Parsed::Run(invocation) => invocation,
            _ => panic!("{line} is no command"),
        }
    }

    #[test]
    fn old_variables_stand_for_flags_that_nobody_typed() {
        let values: Vec<(String, String)> =
            [("NUM_NODES", "3"), ("KUBE_GCE_ZONE", "us-central1-a"), ("KUBERNETES_PROVIDER", "gce")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into();
        let check = |line: &str, zone: &str, notices: usize| {
            let mut invocation = run(line);
            invocation.read_variables(&values).unwrap();
            assert_eq!(invocation.flags.string(names::ZONE), zone);
            assert_eq!(invocation.notices.len(), notices, "{:?}", invocation.notices);
        };
        check("cluster up", "us-central1-a", 3);
        check("cluster up --zone b", "b", 2);
        check("cluster down", "us-central1-a", 1);
        let both = [
            ("KUBE_GCE_ZONE", "us-central1-a"),
            ("KUBE_AWS_ZONE", "us-west-2a"),
            ("KUBERNETES_PROVIDER", "aws"),
        ];
        let mut on_aws = run("cluster down");
        on_aws.read_variables(&both.map(|(name, value)| (name.to_owned(), value.to_owned()))).unwrap();
        assert_eq!(on_aws.flags.string(names::ZONE), "us-west-2a");
        let mut other = run("cluster plan c.yaml");
        other.read_variables(&values).unwrap();
        assert!(other.notices.is_empty());
        assert!(run("cluster up").read_variables(&[("NUM_NODES".into(), "many".into())]).is_err());
    }
}
