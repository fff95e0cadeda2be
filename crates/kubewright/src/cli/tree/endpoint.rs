//! `endpoint`: the control-plane endpoint, through which all API servers of a cluster are reached.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{EVENT_OUTPUT, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Endpoint, Task};

pub const ENDPOINT: Command = Command::group(
    "endpoint",
    "Manage the control-plane endpoint, the address of all API servers",
    &[CHECK, SET, FORGET, PROXY],
)
.offered(OURS);

const CHECK: Command = Command::run(
    Task::Endpoint(Endpoint::Check),
    "check [HOST[:PORT]]",
    "Check a load balancer, before or after 'init'",
    &[PRINT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Connects to the address; by default, to the one that this node uses. Nothing is changed.

Before the first API server runs, a refused connection is expected, and a timeout is a fault. On a node, the address must lead to an
API server of its cluster. A control-plane node also checks that every API server responds with a certificate for the name."#,
)
.example("  {program} endpoint check api.example.org:6443");

const SET: Command = Command::run(
    Task::Endpoint(Endpoint::Set),
    "set [HOST[:PORT]]",
    "Change the control-plane endpoint of a running cluster",
    &[EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Changes the control-plane endpoint of a running cluster, for example to a load balancer, a DNS name or a proxy. A cluster that was
set up without controlPlaneEndpoint can then get further control-plane nodes.

Run it on each control-plane node. The first runs only add the name to the API servers' certificates. Once every API server has
it, the last run switches joining nodes, kube-proxy and the node's own kubeconfig files to the new address. Then run it without an
address on all other nodes. The old address keeps working; to remove it, see 'endpoint forget'.

kube-proxy on all nodes uses the new address at once, so every node must reach it. For 127.0.0.1, first run 'endpoint proxy start'
on all nodes."#,
)
.example(
    r#"  {program} endpoint set api.example.org:6443   # on control-plane nodes
  {program} endpoint set                        # on all others, afterwards"#,
);

const FORGET: Command =
    Command::run(Task::Endpoint(Endpoint::Forget), "forget HOST", "Remove an old address from the certificates and the configuration", &[&[FORGET_FORCE], EVENT_OUTPUT])
        .takes(Positionals::AtMost(1))
        .long(
            r#"Removes an old address from the cluster configuration and from the certificate of this node's API server. Run it on each
control-plane node. Refuses to remove an address that the cluster or this node uses, or that worker nodes may still use:
first run 'endpoint set' on all of them."#,
        )
        .example("  {program} endpoint forget old.example.org");

const FORGET_FORCE: Flag = Flag::switch("force", "Remove the address even if worker nodes may still use it.");

const IF_DUE: Flag = Flag::switch(
    "if-due",
    "Do nothing if the list is younger than five intervals of the checks. Otherwise wait for a random time of up to five more.",
);

const PROXY: Command = Command::group(
    "proxy",
    "Run a proxy as the control-plane endpoint, if there is no load balancer",
    &[
        Command::run(
            Task::Endpoint(Endpoint::ProxyStart),
            "start [API-SERVER...]",
            "Run a proxy to all API servers on this node",
            &[&[
                Flag::int32("port", 7443, "Port on which the proxy listens."),
                Flag::text(
                    "virtual-address",
                    "",
                    "Virtual IP address that moves to another node when this one fails. Use it on control-plane \
                     nodes; machines outside the cluster can then use the proxy as well.",
                ),
                Flag::text("interface", "", "Network interface for the virtual address. Default: the interface in the same network."),
                Flag::int32("router-id", 0, "VRRP router ID of the virtual address, the same on all nodes. Default: the last byte of the address."),
                Flag::text("zone", "", "Zone of this node. API servers of other zones are used if none is ready in this one."),
                Flag::duration(
                    "check-every",
                    GoDuration::from_secs(0),
                    "How often the proxy checks whether each API server is ready, from 1s to 60s. With 0s, as for a new \
                     proxy, the interval follows the cluster: a second for every 100 nodes, at most 20s.",
                ),
            ], EVENT_OUTPUT],
        )
        .takes(Positionals::Any)
        .long(
            r#"Runs a proxy to all API servers on this node, and keeps its list of API servers up to date. Start it before 'init' or 'join', so that
the kubelet can use it from the start. Nothing has to be installed.

By default the proxy listens on 127.0.0.1, for this node only: run one on every node.

If there is a proxy, all settings stay as they are unless you name others."#,
        )
        .example(
            r#"  # On every machine, before 'init' or 'join'
  {program} endpoint proxy start 10.0.0.11 10.0.0.12 10.0.0.13
  {program} init --control-plane-endpoint 127.0.0.1:7443

  # On control-plane nodes
  {program} endpoint proxy start 10.0.0.11 10.0.0.12 10.0.0.13 --virtual-address 10.0.0.100
  {program} init --control-plane-endpoint 10.0.0.100:7443

  # Prefer API servers of the same zone
  {program} endpoint proxy start 10.0.0.11=a 10.0.0.12=b 10.0.0.13=c --zone a"#,
        ),
        Command::run(Task::Endpoint(Endpoint::ProxyStatus), "status", "Show the proxy of this node, and which API servers are ready", &[PRINT])
            .long("Shows the proxy of this node, and asks each API server whether it is ready. Changes nothing."),
        Command::run(Task::Endpoint(Endpoint::ProxyStop), "stop", "Remove the proxy from this node", &[EVENT_OUTPUT]),
        Command::run(Task::Endpoint(Endpoint::ProxyRefresh), "refresh", "Update the proxy's list of API servers", &[&[IF_DUE]]).long(
            r#"Updates the proxy's list of API servers, and the interval of their checks, from the cluster. A control-plane node also counts the
nodes, and publishes the interval that fits. A timer runs this command with --if-due every 15 seconds."#,
        ),
        Command::run(Task::Endpoint(Endpoint::ProxyRun), "run", "Run the proxy in the foreground", &[])
            .long("Accepts connections and passes them on to API servers. The service kubewright-proxy runs this command.")
            .hidden(),
    ],
);
