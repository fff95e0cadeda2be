//! Whether the node's etcd member is healthy, and may stop.

use host::{Diagnostic, Observe};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::observed::etcd::status::survey;
use kubeadm::observed::etcd::{access, members};

use super::Function;
use super::FunctionOutcome::{self, Fails, NotTried, Works};

/// Returns nothing for a node without a member. A member that is down has no part in the quorum.
pub(super) async fn observe(host: &dyn Observe) -> Vec<(Function, FunctionOutcome)> {
    let only = |outcome| vec![(Function::EtcdMember, outcome)];
    let (peer_url, client) =
        match EtcdMemberHost::observe(host).map(|it| Some((it?.peer_url, access::client(host)))) {
            Ok(None) => return Vec::new(),
            Ok(Some((peer_url, Ok(client)))) => (peer_url, client),
            Ok(Some((_, Err(e)))) => return only(NotTried(Diagnostic::of(&e).one_line())),
            Err(e) => return only(NotTried(Diagnostic::of(&e).one_line())),
        };
    let status = match survey(&client).await {
        Ok(status) => status,
        Err(e) => return only(Fails(Diagnostic::of(&e).one_line())),
    };
    let health = match status.members.iter().find(|it| it.member.peer_urls.contains(&peer_url)) {
        Some(own) if own.is_serving() => Works,
        Some(own) => Fails(own.answer.as_ref().err().cloned().unwrap_or_else(|| "it has no leader".into())),
        None => NotTried(format!("no member has the peer URL {peer_url}")),
    };
    let quorum = members::require_spare(&status, &peer_url).map_or_else(|e| Fails(e.to_string()), |()| Works);
    vec![(Function::EtcdMember, health), (Function::Quorum, quorum)]
}
