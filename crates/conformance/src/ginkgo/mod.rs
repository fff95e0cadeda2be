//! Runs upstream's test programs, which have the Ginkgo framework built in and share the tests among several processes.
//!
//! Ginkgo's command-line tool is a server from which the processes get the next test, and to which they report results.
//! Kubewright implements that server. It therefore needs no `ginkgo` of a matching version, and gets each result at once,
//! as data.

mod http;
mod peer;
mod processes;
mod report;
mod server;

pub use processes::{Ending, Suite, run};
pub use report::{Failure, Progress, Spec, State};
pub use server::News;
