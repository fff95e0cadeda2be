//! `status`: an overview of a cluster.

use super::OURS;
use super::shared::{ALL_NODES, KUBECONFIG_SEARCHED, PRINT};
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::Task;

pub const HTML: Flag = Flag::text(
    "html",
    "",
    "Also write a page for a browser into this file. It has no secrets, and loads nothing.",
);

pub const STATUS: Command = Command::run(
    Task::Status,
    "status",
    "Show the state of the cluster, and what needs attention",
    &[
        &[
            KUBECONFIG_SEARCHED,
            ALL_NODES,
            HTML,
            Flag::switch("watch", "Look again every 5 seconds.").shorthand('w'),
            Flag::switch(
                "metrics",
                "Print metrics in the format of Prometheus, for the textfile collector of node-exporter.",
            ),
        ],
        PRINT,
    ],
)
.long(
    r#"Shows nodes, control plane, etcd, Pod network, certificates and snapshots on one screen, and what needs attention: errors first,
each with what to do. Changes nothing.

On a control-plane node it sees the most, and also answers if the API server is down. The exit status is 1 if something is broken."#,
)
.offered(OURS)
.example(
    r#"  {program} status
  {program} status --html cluster.html
  {program} status -o jsonpath='{.attention[*].message}'

  # For node-exporter, which must not read half a file
  {program} status --metrics >/var/lib/prometheus/node-exporter/kubewright.prom.new &&
    mv /var/lib/prometheus/node-exporter/kubewright.prom.new /var/lib/prometheus/node-exporter/kubewright.prom"#,
);
