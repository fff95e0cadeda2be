//! The list of the requests that the agent serves.

use std::pin::Pin;

use host::failed_reads::AfterFailedRead;
use lifecycle::protocol::{Agent, Refusal, Request, wire};
use serde_json::Value;

/// A request in the agent's list. Only the list implements this trait, and a connection sends no other request.
#[diagnostic::on_unimplemented(note = "add the request to the list in fleet/src/connection/agent/served.rs")]
pub trait Served: Request {}

/// Marks each request as [`Served`], and gives it a row in `HANDLERS`.
macro_rules! serve {
    ($($module:path => [$($request:ident),+ $(,)?],)+) => {
        $(const _: () = {
            use $module as requests;
            $(impl Served for requests::$request {})+
        };)+

        const HANDLERS: &[&[Handler]] = &[$({
            use $module as requests;
            &[$(Handler::of::<requests::$request>()),+]
        }),+];
    };
}

serve! {
    lifecycle::addons::requests => [CompareAddons, SizeAddons, ObserveWorkloadHold],
    lifecycle::addons::manifests::requests => [
        LoadInventory, IdentifyObjects, CompareObjects, ApplyObjects, CheckReadiness, FinishEntry,
        RevertReleaseEdits, CheckRemoval, RemoveObjects, ProtectObjects, ObserveRelease,
        ForgetInterruptedRevision, ForgetJobs, RecordRelease, ReadApiAccess, ObserveServedApis,
        CheckReleaseReadiness, FindJobs, FindClaims, AdoptClaims,
    ],
    lifecycle::agent::requests => [
        ObserveFacts, ObserveSituation, RenewUnits, ReadKubeconfig, LockHost, LockCluster, UnlockCluster,
        ConfirmClusterLock, InviteHost, WithdrawInvitation, ForgetLostNodes, ListenOnPorts, ProbeTargets,
        RelockHost, PrepareUpload, StartUnits, ResolveName,
    ],
    lifecycle::backup::requests => [ObserveClusterUid, ListWaitingBackups, SetLocalBackups, ReadBackupKey, TakeBackupBefore, ListLocalBackups,
        ReadLocalBackup, ReadLocalBackupKey, TakeBackup],
    lifecycle::doctor::requests => [Diagnose],
    lifecycle::drift::requests => [ListDrift, RecordRunStart, RecordBaseline, ResolveDrift],
    lifecycle::encryption::requests => [CompareEncryption, PlaceFirstKey],
    lifecycle::endpoint::proxy::requests => [StartProxy, StopProxy, RefreshProxy, HoldsVirtualAddress],
    lifecycle::etcd::requests => [
        ObserveSurvivor, HaltMember, SetMemberAside, StartMember, StartMemberAndWait, RecordRestore,
        EndRestore, CheckRestoreDuty, VerifyUploadedBackup, RemoveUploadedBackup,
    ],
    lifecycle::function_check::requests => [ChooseTrialPod, ObserveFunctionTargets, ProbeFunction, DeleteTrialPod, ListUncheckedNodes, MarkUnchecked,
        ObserveAllTargets, ObserveRoom, ProbeImagePulls],
    lifecycle::maintenance::requests => [
        FindNewestPackage, PlanPatch, BeginPatch, ObservePatchStage, ForgetPatch,
    ],
    lifecycle::node::requests => [DrainNode, AbandonDrain, RemoveNode, CordonNode, UncordonNode, ForeseeDrains, ObserveNodeService, StopLeftoverPods],
    lifecycle::readdress::requests => [
        ListStoredNodes, PlanMove, CheckMoveOutage, BeginMove, SetDetours, UpdateNextMember,
        SwitchWithoutWaiting, SwitchAddresses, FinishMove, TrustAddresses, EndMove,
    ],
    lifecycle::rotation::requests => [ObserveRotation],
    lifecycle::settings::requests => [ListNodes, MarkNode, InvertMarks, ObserveObjects, RestoreObjects],
    lifecycle::settings::features::requests => [
        CompareFeatures, FindFeatures, SetHttpProxy, SetRegistries, HardenHost, TryApiServerFiles, PlaceApiServerFiles,
        LinkApiServerFiles, PlaceBackupFiles, ForgetPasswords, ObserveHttpProxy, ObserveRegistries,
    ],
    lifecycle::settings::own_settings::requests => [
        CompareOwnSettings, CompareBundle, OfferBundle, RecordReceived, SetKubeletArguments, SetKubeletLabels,
        SaveFormerPatches, PlacePatches, ObservePatches, ObserveKubeletArguments, RestoreKubeletArguments, ObserveEdits,
        RestoreEdits,
    ],
    lifecycle::settings::shared_settings::requests => [
        CompareSettings, AnnounceSettings, HasOlderManifests, RememberSettings, AddCertificateNames,
        RecordSettingsApplied, ObserveClusterFields, RememberFields, StartKubeProxyTrial,
        ObserveKubeProxyTrial, EndKubeProxyTrial, ConfigureKubeProxy, ObserveSettings, RestoreSettings,
    ],
    lifecycle::etcd::known_members => [ListEtcdMembers],
    crate::file::draft => [ReadClusterObjects, ListNodeSettings],
}

/// The future is boxed, so that the agent's own future does not contain those of all requests.
type Answering<'a> = Pin<Box<dyn Future<Output = Result<Value, Refusal>> + 'a>>;

/// What the agent needs of one type of request.
pub(super) struct Handler {
    pub(super) name: &'static str,
    pub(super) after_failed_read: AfterFailedRead,
    pub(super) is_concurrent: bool,
    /// Parses the fields of a request, and answers it.
    pub(super) answer: for<'a> fn(&'a mut Agent<'_>, &'a Value) -> Answering<'a>,
}

impl Handler {
    const fn of<R: Request>() -> Self {
        Self {
            name: R::NAME,
            after_failed_read: R::AFTER_FAILED_READ,
            is_concurrent: R::IS_CONCURRENT,
            answer: answer::<R>,
        }
    }

    pub(super) fn all() -> impl Iterator<Item = &'static Self> {
        HANDLERS.iter().copied().flatten()
    }

    /// Returns the handler of a request, and the request's fields.
    pub(super) fn find(request: &Value) -> Option<(&'static Self, &Value)> {
        Self::all().find_map(|handler| Some((handler, wire::fields_of(request, handler.name)?)))
    }
}

fn answer<'a, R: Request>(agent: &'a mut Agent<'_>, fields: &'a Value) -> Answering<'a> {
    Box::pin(async move {
        let request = R::deserialize(fields).map_err(|e| not_known(&e.to_string()))?;
        let answer = request.answer(agent).await?;
        serde_json::to_value(answer).map_err(|e| Refusal { reason: e.to_string(), help: None })
    })
}

/// The refusal of a line that is no request.
pub(super) fn not_known(reason: &str) -> Refusal {
    Refusal { reason: format!("this question is not known: {reason}"), help: None }
}
