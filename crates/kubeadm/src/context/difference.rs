//! Everything that the program does differently when it is called `kubewright` instead of `kubeadm`.
//!
//! `cargo xtask docs` makes a section of `docs/reference/differences-from-kubeadm.md` from this file: a comment such as `// Certificates` is a heading there, and
//! each difference a row. Commands and flags that only one name has are in `kubewright/src/cli/tree`.

/// Something that the program does only when it is called `kubewright`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Difference {
    // Command line
    /// - kubeadm: takes the word after a flag as its value, even if this word is a flag
    /// - kubewright: reports that the value is missing
    /// - why: an empty variable in a script would swallow the next flag
    RefusesFlagsAsValues,
    /// - kubeadm: ignores words that a command does not use
    /// - kubewright: refuses them
    /// - why: `reset worker-3` would reset this host, not worker-3
    RefusesSurplusWords,
    /// - kubeadm: `certs` ignores `--cert-dir` beside `--config`, and `join` ignores `--certificate-key` without `--control-plane`
    /// - kubewright: refuses these flags
    /// - why: other certificates would be renewed, and a worker would join in place of a control-plane node
    RefusesIgnoredFlags,
    /// - kubeadm: begins its help with `init` and `join`
    /// - kubewright: begins it with the ten most common tasks, and lists the commands under headings
    /// - why: it has many more commands
    ListsCommonTasks,
    /// - kubeadm: refuses the flag in `certs renwe all --config FILE`
    /// - kubewright: refuses the unknown command, `renwe`
    /// - why: the mistake is in the command, not in the flag
    FindsUnknownCommandsFirst,
    /// - kubeadm: suggests a similar command only for the first word
    /// - kubewright: suggests one for every word: `certs renew` for `renew`
    /// - why: most commands are below others
    SuggestsAllCommands,
    /// - kubeadm: does not know the names that commands had in earlier releases
    /// - kubewright: runs `alpha certs renew` as `certs renew`, with a notice
    /// - why: old scripts keep working
    KnowsFormerCommands,
    /// - kubeadm: reads `--config -` as a file with this name
    /// - kubewright: reads standard input
    /// - why: other programs do the same
    ReadsStandardInput,
    /// - kubeadm: completes commands and flags
    /// - kubewright: also completes values, such as phases and output formats
    /// - why: you need not look them up
    CompletesValues,
    /// - kubeadm: has completion for Bash and Zsh
    /// - kubewright: also for fish and PowerShell
    /// - why: these shells run on Linux too
    CompletesInMoreShells,
    /// - kubeadm: finds programs in the search path
    /// - kubewright: also in `/usr/local/bin` and `/opt/bin`
    /// - why: `node prepare` may install programs there, and `sudo` may not search them
    SearchesOptBin,
    /// - kubeadm: copies the proxy variables of its shell into the manifests of the control plane, and into kube-proxy
    /// - kubewright: copies none; a component keeps the proxy variables that it has, and gets others from `extraEnvs` or a patch
    /// - why: every login gets such variables unasked, with a password and without the addresses of the cluster
    KeepsProxiesOfComponents,
    /// - kubeadm: downloads through the proxy that the variables of its shell name
    /// - kubewright: on a host with a stored HTTP proxy, ignores them if they name that proxy, or that of `/etc/environment`
    /// - why: they may have a former password
    PrefersStoredProxy,

    // Output
    /// - kubeadm: prints errors, warnings and findings in kubeadm's words
    /// - kubewright: prints them with a code, a place, a cause and help
    /// - why: you see what to do next
    UsesOwnWords,
    /// - kubeadm: ends with status 1 after every failure
    /// - kubewright: ends with a status for each kind of failure
    /// - why: scripts can react to it
    HasExitStatuses,
    /// - kubeadm: prints text
    /// - kubewright: prints events as JSON with `-o json`
    /// - why: programs can follow a run
    PrintsEvents,
    /// - kubeadm: waits without a word, except in its log
    /// - kubewright: says what it is waiting for
    /// - why: a slow start does not look like a hang
    SaysWhatItWaitsFor,
    /// - kubeadm: reports a timeout, and logs of components
    /// - kubewright: also looks for the cause on this host
    /// - why: a timeout alone does not say what to repair
    ExplainsTimeouts,
    /// - kubeadm: notices lost output, for example on a full disk, only of a few commands
    /// - kubewright: fails if the output of any command is lost
    /// - why: a script must not continue with half a file
    NoticesLostOutput,
    /// - kubeadm: prints keys and tokens into a redirected file whatever its mode, and `config migrate` writes a file with the mode 0644
    /// - kubewright: gives such a file the mode 0600
    /// - why: with the usual umask, every user of the machine could read it
    KeepsOutputPrivate,
    /// - kubeadm: shows the version of kubeadm
    /// - kubewright: also shows the version of Kubewright, and its components with `--sbom`
    /// - why: one version of Kubewright acts as several kubeadm releases
    ShowsOwnVersion,
    /// - kubeadm: asks questions on standard output
    /// - kubewright: asks on standard error
    /// - why: another program may read standard output
    AsksOnStandardError,
    /// - kubeadm: refuses an answer with spaces around it
    /// - kubewright: ignores these spaces
    /// - why: they do not change what you meant
    IgnoresSpacesInAnswers,
    /// - kubeadm: names `--force` as the flag that answers the question of `reset`
    /// - kubewright: names `--yes`
    /// - why: this flag answers the question of every command
    AnswersWithYes,

    // Configuration files
    /// - kubeadm: warns about unknown fields, and ignores them
    /// - kubewright: refuses them
    /// - why: a misspelled setting would be lost
    RefusesUnknownFields,
    /// - kubeadm: `join` and `upgrade` warn if the cluster has no settings of kube-proxy
    /// - kubewright: they do not warn
    /// - why: some Pod networks replace kube-proxy
    AcceptsNoKubeProxy,
    /// - kubeadm: prints and installs the example token of its documentation, and prints a configuration for `join` that does not check the CA
    /// - kubewright: prints neither; replaces the documentation's tokens and certificate key in a file, and refuses them as arguments
    /// - why: everybody who reaches the API server could add a node
    AvoidsPublishedSecrets,
    /// - kubeadm: `config validate` checks each document
    /// - kubewright: it also makes the checks of `init` and `join` that need no host
    /// - why: a valid file should work
    ValidatesLikeInit,
    /// - kubeadm: `config migrate` refuses API versions that kubeadm no longer reads
    /// - kubewright: it converts every version from v1beta1 on
    /// - why: you do not need an old kubeadm for an old file
    MigratesOldVersions,
    /// - kubeadm: `config migrate` leaves out the settings of the kubelet and of kube-proxy
    /// - kubewright: it keeps them, and warns about what `init` and `join` refuse
    /// - why: the new file replaces the old one
    MigratesWholeFiles,
    /// - kubeadm: `config validate` and `config migrate` ignore documents that kubeadm has no use for
    /// - kubewright: they refuse unknown documents, and files without a document for kubeadm
    /// - why: the wrong file would seem to be valid
    RefusesUselessDocuments,
    /// - kubeadm: `config validate` and `config migrate` warn about documents that only some commands read
    /// - kubewright: they do not warn if the file is for `init`
    /// - why: the file may also be for `join` or `reset`
    ReadsFilesOfAllCommands,
    /// - kubeadm: acts as the newest supported kubeadm release, and installs the newest Kubernetes version
    /// - kubewright: takes both from the installed kubelet, unless you choose a version
    /// - why: the images of this version may be there already
    FollowsInstalledKubelet,
    /// - kubeadm: refuses `0.0.0.0` as the address of the API server if the host has no default route
    /// - kubewright: says that no address was found, and lists those of the host
    /// - why: you can choose one of them
    ListsOwnAddresses,
    /// - kubeadm: needs the address of the host for every phase
    /// - kubewright: only for phases that write it
    /// - why: the other phases also work on a host without a network
    NeedsAddressOnlyToWriteIt,
    /// - kubeadm: reads `fd00::1:6443` as an address
    /// - kubewright: refuses a port after an IPv6 address without brackets
    /// - why: nobody could reach the cluster
    RequiresBrackets,
    /// - kubeadm: applies patches as they are
    /// - kubewright: refuses misnamed files, unknown fields, values of the wrong type, and Pods that the kubelet would refuse
    /// - why: the field would be lost, or the component would not start
    ChecksPatches,
    /// - kubeadm: has the same timeouts on every host
    /// - kubewright: waits four times as long on an emulated processor, unless you set the timeouts
    /// - why: the kubelet would stop components before they are ready
    WaitsLongerOnSlowProcessors,

    // Preflight checks
    /// - kubeadm: makes the checks of kubeadm
    /// - kubewright: makes more checks of the host and the configuration
    /// - why: `init` and `join` fail before they change anything
    MakesMoreChecks,
    /// - kubeadm: reports a cause once for each check that it fails
    /// - kubewright: reports it once
    /// - why: there is one thing to repair
    ReportsCausesOnce,
    /// - kubeadm: as release 1.34, only warns if the container runtime cannot be reached
    /// - kubewright: fails, whichever release it acts as
    /// - why: nothing works without the runtime
    RequiresRuntime,
    /// - kubeadm: ignores unknown names in `--ignore-preflight-errors`
    /// - kubewright: warns about them, with a suggestion
    /// - why: the check that you wanted to ignore still fails
    WarnsAboutUnknownChecks,

    // Init, join and the node
    /// - kubeadm: runs single phases and certificate commands side by side
    /// - kubewright: runs one command at a time on a host
    /// - why: two commands could write the same files
    LocksHostForPhases,
    /// - kubeadm: does not compare a run with an earlier one
    /// - kubewright: reports that the node is ready if nothing is left to do, and refuses to resume a run with other settings
    /// - why: you can repeat a command safely
    ComparesWithEarlierRun,
    /// - kubeadm: takes the newest version if `init` runs again
    /// - kubewright: keeps the version of the existing control plane
    /// - why: `init` is not an upgrade
    KeepsVersion,
    /// - kubeadm: starts components with the given arguments
    /// - kubewright: first tests whether each component accepts them
    /// - why: a wrong argument shows at once, and not as a timeout
    TestsArguments,
    /// - kubeadm: waits for components until the timeout
    /// - kubewright: stops waiting when a component cannot start, and shows why
    /// - why: you need not wait for minutes
    StopsHopelessWaits,
    /// - kubeadm: lets the first etcd member found a new cluster whenever it starts without data
    /// - kubewright: with a control-plane endpoint, `init` founds the cluster once, and writes `--initial-cluster-state=existing`
    /// - why: after the loss of its disk, the node would serve an empty cluster beside the real one
    FoundsEtcdOnce,
    /// - kubeadm: leaves the Leases of a stopped controller manager and scheduler to expire
    /// - kubewright: releases them once it has stopped these components
    /// - why: the cluster would start no Pod for 15 s
    ReleasesLeases,
    /// - kubeadm: takes a scheduler or controller manager for healthy if its health endpoint responds
    /// - kubewright: also requires that it reaches the API server, and otherwise rolls an upgrade back
    /// - why: behind a wrong HTTP proxy, both respond and do nothing
    RequiresApiConnections,
    /// - kubeadm: warns if the kubelet service does not start or stop
    /// - kubewright: fails
    /// - why: otherwise the run ends with a timeout minutes later
    FailsWithKubeletService,
    /// - kubeadm: a dry-run leaves its files in `/etc/kubernetes/tmp`
    /// - kubewright: it leaves none, unless you name a directory
    /// - why: a dry-run changes nothing
    LeavesNoDryRunFiles,
    /// - kubeadm: a dry-run prints each file and object in full
    /// - kubewright: it prints a line for each; with `-v 1` everything
    /// - why: you see at a glance what would change
    ShortensDryRuns,
    /// - kubeadm: `init` ends with the advice to install a Pod network
    /// - kubewright: it gives this advice only if there is none, and names further steps, as `upgrade apply` does
    /// - why: `init --network` may have installed it
    NamesNextSteps,
    /// - kubeadm: gives the files of a joining worker node their usual modes
    /// - kubewright: in a hardened cluster, restricts them, and adds `--hardened` to the join commands that it prints
    /// - why: every user of the host could read the kubelet's configuration
    JoinsHardened,
    /// - kubeadm: `token create` does not look at the nodes
    /// - kubewright: it counts them, and warns from 4000 on
    /// - why: Kubernetes supports 5000 nodes, and a joining node may not count them
    WarnsNearNodeLimit,
    /// - kubeadm: `token create` does not check whether a node could use the token
    /// - kubewright: it warns if the API server refuses anonymous requests for `cluster-info`
    /// - why: every `join` with the token would time out
    ChecksDiscovery,
    /// - kubeadm: the API server's probes fail if the etcd for events is lost
    /// - kubewright: they leave out that etcd, if `--etcd-servers-overrides` moves only events
    /// - why: the kubelet would restart all API servers, and they cannot start without that etcd
    SurvivesLossOfEvents,
    /// - kubeadm: the kubelet starts etcd although the disk with its data is not mounted
    /// - kubewright: `init`, `join` and upgrades make the kubelet's service require that mount
    /// - why: the first member would found an empty cluster
    WaitsForEtcdDisk,
    /// - kubeadm: an API server refuses connections as soon as it is asked to stop
    /// - kubewright: `init` with an endpoint and `--upload-certs` stores a `shutdown-delay-duration`, unless you have set one
    /// - why: proxies must leave an API server before it stops
    DelaysShutdown,
    /// - kubeadm: warns if the port of the control-plane endpoint is not `bindPort`
    /// - kubewright: does not warn if the endpoint is its proxy, `127.0.0.1:7443`
    /// - why: the proxy and the API server cannot share a port
    AcceptsProxyPort,
    /// - kubeadm: a value for `enable-admission-plugins`, `controllers` or etcd's `feature-gates` replaces the default list
    /// - kubewright: `NodeRestriction` and the other defaults stay, unless you turn them off by name
    /// - why: one more admission plugin would let every kubelet change other nodes
    KeepsListDefaults,

    // Trust in a cluster that a node joins
    /// - kubeadm: trusts all CAs of the cluster if one of them is pinned
    /// - kubewright: requires a pin for each
    /// - why: somebody with a stolen token could add another CA
    RequiresAllPins,
    /// - kubeadm: runs programs that a discovery file names, and accepts a file without a CA
    /// - kubewright: refuses such files
    /// - why: somebody else could control the host, or impersonate the cluster
    LimitsDiscoveryFiles,
    /// - kubeadm: keeps a CA that is already on the host
    /// - kubewright: refuses it if the cluster has another one
    /// - why: the node would not trust its cluster
    RefusesForeignCa,
    /// - kubeadm: on Windows, tries to join as a control-plane node, to any API server, and with any settings of the kubelet
    /// - kubewright: refuses a control-plane node, an API server older than v1.26, and settings that only Linux has
    /// - why: the node would not work
    RefusesWhatWindowsLacks,
    /// - kubeadm: does not compare the host with other nodes
    /// - kubewright: warns if the host and a node have the same machine ID or product UUID, or if images for its architecture are missing
    /// - why: cloned machines disturb each other
    ComparesWithOtherNodes,

    // Certificates
    /// - kubeadm: uses an existing certificate with any key
    /// - kubewright: refuses a key that does not match
    /// - why: the component would not start
    MatchesKeys,
    /// - kubeadm: signs with a CA that has expired or is not valid yet
    /// - kubewright: refuses to
    /// - why: nothing trusts such certificates
    RefusesInvalidCas,
    /// - kubeadm: checks a CA when it signs
    /// - kubewright: `certs renew` checks all CAs before it replaces the first certificate
    /// - why: otherwise some certificates are new and others old
    ChecksCasFirst,
    /// - kubeadm: `certs renew` creates RSA keys if it cannot ask the cluster
    /// - kubewright: it creates keys of the same algorithm as before
    /// - why: the cluster was made with this algorithm
    KeepsKeyAlgorithm,
    /// - kubeadm: refuses to renew a certificate without extended key usages
    /// - kubewright: adds the usual ones
    /// - why: `openssl x509 -req` creates such certificates
    AddsKeyUsages,
    /// - kubeadm: refuses to renew a kubeconfig that names a CA file
    /// - kubewright: renews it
    /// - why: such a file is valid
    AcceptsCaFiles,
    /// - kubeadm: stops at a certificate that it cannot read
    /// - kubewright: reports it, and continues with the others
    /// - why: one damaged file does not concern the others
    SkipsUnreadable,
    /// - kubeadm: fails if a certificate has expired and the CA key is not on this host
    /// - kubewright: treats the CA as external
    /// - why: an expired certificate does not change who has the key
    FindsExternalCaAfterExpiry,
    /// - kubeadm: renews files, and asks you to restart the components
    /// - kubewright: restarts them, and renews the kubelet's client certificate if the kubelet cannot
    /// - why: components use the old certificates until they restart
    PutsCertificatesToUse,
    /// - kubeadm: `certs renew` and `upgrade` leave the copies of `admin.conf` in `~/.kube/config` as they are
    /// - kubewright: updates them, or names them
    /// - why: they would expire on the old date
    UpdatesAdminCopies,
    /// - kubeadm: `certs check-expiration` shows the certificates of the control plane
    /// - kubewright: it also shows those of the kubelet, and warns about missing names, wrong keys and other nodes
    /// - why: an expired certificate is not the only fault
    ShowsMoreCertificates,
    /// - kubeadm: `certs check-expiration` succeeds even if a certificate has expired
    /// - kubewright: it fails, and explains what to do about an external CA
    /// - why: a script can watch the certificates
    FailsForExpiredCertificates,
    /// - kubeadm: reads and writes keys and requests in any directory
    /// - kubewright: refuses directories that other users can change
    /// - why: they could replace the files
    RefusesSharedDirectories,
    /// - kubeadm: `certs` looks in `/etc/kubernetes/pki`, whatever the cluster's configuration says
    /// - kubewright: if that directory has no certificate of an API server, it takes the one that the manifest names
    /// - why: you need no `--cert-dir`
    FindsCertificates,

    // Upgrade
    /// - kubeadm: joins and upgrades nodes of a cluster that is newer than itself, with its own images and settings
    /// - kubewright: refuses, unless `--kubeadm-version` is given
    /// - why: the node would get an older etcd, and lose the settings that are unknown
    RefusesNewerClusters,
    /// - kubeadm: looks at the health of the cluster
    /// - kubewright: `upgrade plan` and `upgrade apply` first check what would stop the upgrade or break afterwards
    /// - why: nothing has changed yet
    ChecksBeforeUpgrade,
    /// - kubeadm: leaves the rollout of kube-proxy to its controller
    /// - kubewright: replaces the Pods on the running nodes itself, if lost nodes hold up the controller
    /// - why: one lost node would keep kube-proxy old on all others
    PassesLostNodes,
    /// - kubeadm: `upgrade plan VERSION` calls that version the latest of the cluster's series
    /// - kubewright: it prints only the version
    /// - why: the version may be neither the latest nor of that series
    NamesPlannedVersion,
    /// - kubeadm: does not report which kubeadm release it acts as
    /// - kubewright: warns if the cluster goes to a version of another release
    /// - why: its defaults may not fit
    NamesRelease,
    /// - kubeadm: keeps a stored `k8s.gcr.io` as the repository of images
    /// - kubewright: an upgrade of the cluster replaces it with `registry.k8s.io`, with a warning
    /// - why: that registry is frozen, and has no images of supported versions
    ReplacesFrozenRegistry,
    /// - kubeadm: replaces manifests that somebody has changed
    /// - kubewright: stops, until `--manifest-edits` says what happens to the changes
    /// - why: they would be lost
    AsksAboutManifestEdits,
    /// - kubeadm: writes a manifest that points etcd at other data, or lacks a key or a CA; under this name, Kubewright adds a warning
    /// - kubewright: carries these settings over, and rolls back if the cluster has less afterwards
    /// - why: data would be lost with exit status 0
    HoldsLifelines,
    /// - kubeadm: runs beside any unfinished operation; under this name, Kubewright adds a warning
    /// - kubewright: refuses where the [table of operations](operations.md) says so
    /// - why: one operation would undo or break the other
    RefusesConflicts,
    /// - kubeadm: a phase of `init` without `--config` uses defaults, also on a node of a cluster; under this name, Kubewright adds a warning
    /// - kubewright: uses the settings of that cluster, and flags override single ones
    /// - why: with defaults, etcd can start empty, and the controller manager loses its Pod range
    PhasesUseClusterSettings,
    /// - kubeadm: a phase of `init` or `join` replaces manifests and the kubelet's files without a word
    /// - kubewright: names the settings that it overwrites, and keeps the former files
    /// - why: they may have manual edits
    KeepsOverwrittenFiles,
    /// - kubeadm: `init phase certs` replaces a lost CA or `sa.key` with a new one; under this name, Kubewright adds a warning
    /// - kubewright: refuses on a node of a cluster, and if `sa.pub` has survived, unless you add `--allow-new-keys`
    /// - why: all certificates or all tokens of the cluster would stop working
    RefusesNewKeys,
    /// - kubeadm: treats some files that it cannot read as absent
    /// - kubewright: stops before a change that may depend on such a file, or names the file in a warning
    /// - why: a failing disk would lead to another plan, with exit status 0
    NoticesFailedReads,
    /// - kubeadm: `upload-config` replaces the stored configuration with the file; under this name, Kubewright adds a warning
    /// - kubewright: keeps the settings of `encryption` and `--hardened` in it
    /// - why: your file does not have them, and the next upgrade or join would lack them
    KeepsSettingsOfFeatures,
    /// - kubeadm: does not know which settings the manifests of a node were made from
    /// - kubewright: remembers them
    /// - why: a changed setting of the cluster is not an edit of the manifest
    RemembersNodeSettings,
    /// - kubeadm: leaves a node half upgraded if the process is killed
    /// - kubewright: a service rolls the upgrade back, or completes it
    /// - why: nobody may be there to do it
    GuardsUpgrades,
    /// - kubeadm: writes new settings of the kubelet, and leaves its restart to you
    /// - kubewright: restarts the kubelet, and restores the old settings if it does not become healthy
    /// - why: a wrong setting shows at once
    TestsKubeletSettings,
    /// - kubeadm: an upgrade without `--patches` drops the node's patches
    /// - kubewright: uses the node's copy of them, and keeps the other settings that its kubelet has of its own
    /// - why: a forgotten flag would change how many Pods a node runs, or what it reserves
    KeepsPatches,
    /// - kubeadm: keeps the copies of all upgrades in `/etc/kubernetes/tmp`
    /// - kubewright: keeps only the newest of each kind
    /// - why: a copy of etcd's data has all Secrets, also those that were deleted since
    PrunesUpgradeCopies,
    /// - kubeadm: replaces kube-proxy on one node after the other
    /// - kubewright: on a tenth of the nodes at once
    /// - why: a thousand nodes would take more than an hour
    ReplacesManyProxies,
    /// - kubeadm: resets the resources, `maxUnavailable` and all manual edits of CoreDNS and kube-proxy
    /// - kubewright: keeps these sizes, and what others have set in the Pod template except the image, unless a patch sets them
    /// - why: a large cluster needs more than the stock values, and an upgrade must not undo what was set on purpose
    KeepsAddonSizes,
    /// - kubeadm: creates kube-proxy, CoreDNS and the anonymous access to `cluster-info` again, and points kube-proxy to the endpoint
    /// - kubewright: leaves out what was removed, and lets kube-proxy keep a load balancer on its node
    /// - why: an administrator or an installer has chosen this
    KeepsRemovals,
    /// - kubeadm: knows no proxy to the API servers
    /// - kubewright: lets the proxy of the node run this release
    /// - why: otherwise the proxy would keep running the old program
    RenewsProxy,
    /// - kubeadm: takes no backups
    /// - kubewright: a new control-plane node keeps local backups, and `upgrade apply` takes a backup first
    /// - why: otherwise there would be no way back from a deleted namespace or a bad upgrade
    KeepsBackups,
    /// - kubeadm: `upgrade node` ends with the output of its last phase
    /// - kubewright: it ends with a line that reports success
    /// - why: you see when you can continue with the next node
    ReportsNodeUpgrade,

    // Reset
    /// - kubeadm: asks you for the container runtime if there are several
    /// - kubewright: takes the one that the kubelet uses
    /// - why: the containers of the node are there
    TakesRuntimeOfKubelet,
    /// - kubeadm: works without the records of `init` and `join`
    /// - kubewright: uses them to restore what was there before
    /// - why: the host had files of its own
    ReadsRecords,
    /// - kubeadm: empties whole directories
    /// - kubewright: removes everything that `init`, `join` and their components have made, and nothing else
    /// - why: other files there belong to somebody else
    KeepsForeignFiles,
    /// - kubeadm: empties the target if `/var/lib/kubelet` is a link
    /// - kubewright: refuses this, unless the records say what was there
    /// - why: the target may have other files
    RefusesForeignLinks,
    /// - kubeadm: empties `/var/lib/etcd`, also on a worker node
    /// - kubewright: keeps it on a worker node
    /// - why: the data belong to another program
    KeepsForeignEtcdData,
    /// - kubeadm: deletes the data of an etcd member that it could not remove from its cluster
    /// - kubewright: keeps the data, and fails
    /// - why: the other members would lack a vote
    KeepsDataOfMembers,
    /// - kubeadm: asks the etcd member of this node
    /// - kubewright: also asks the others if it does not respond
    /// - why: they can remove it
    AsksOtherMembers,
    /// - kubeadm: removes an etcd member even if the others cannot continue without it
    /// - kubewright: refuses to
    /// - why: the cluster would stop
    KeepsQuorum,
    /// - kubeadm: resets the last control-plane node like any other
    /// - kubewright: refuses while the cluster has other nodes
    /// - why: one command in the wrong terminal would delete the cluster
    KeepsLastControlPlane,
    /// - kubeadm: leaves the copies of etcd's data that upgrades have made
    /// - kubewright: deletes them, and the other copies of data and keys that it has made
    /// - why: they have the Secrets of the cluster that the host has left
    DeletesCopies,
    /// - kubeadm: stops if it cannot unmount something
    /// - kubewright: removes the rest, and reports the mount at the end
    /// - why: nothing is removed through a mount
    ContinuesAfterMounts,
    /// - kubeadm: succeeds even if something could not be removed
    /// - kubewright: fails, and keeps its records
    /// - why: you can run the command again
    FailsIfIncomplete,
    /// - kubeadm: ends with a list of what `reset` never removes
    /// - kubewright: names what is left on this host and in the cluster
    /// - why: you see what is still to do
    NamesWhatIsLeft,
}
