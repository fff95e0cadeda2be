//! Tests of copying the shared certificates to other hosts.

use super::*;

#[test]
fn programs_hear_of_each_host_that_has_them() {
    let node = Testbed::new(machine());
    let hosts = ["root@10.0.0.12", "root@10.0.0.13"].map(String::from);
    node.run(async |context| copy_to(context, &request(), &hosts).await).0.unwrap();
    assert_eq!(node.items(), hosts.map(|host| (host, "copied")));
}
