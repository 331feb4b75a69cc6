"""Reads kube-apiserver's ``--feature-gates`` and ``--runtime-config``.

The gates are those of Kubernetes 1.37 (pkg/features/kube_features.go). One whose default depends on
the version can be switched either way. A gate that is neither among those nor in a list below is
unknown, or on by default and not implemented; it is refused.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from kube_actors.api import BETA, DEFAULT_RELEASE, Kind, Kinds, Release
from kube_actors.cluster.stand_ins.go_flags import parse_bool
from kube_actors.cluster.stand_ins.server import Refused


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


_INCOMPLETE: Final = _words("""
    DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaints DRAExtendedResource
    DRAPartitionableDevices NodeDeclaredFeatures
""")
"""Gates that a suite can switch off. One that switches them on needs more than is implemented."""
_GRADUATED: Final = _words("""
    CronJobsScheduledAnnotation ElasticIndexedJob JobBackoffLimitPerIndex JobPodFailurePolicy
    JobPodReplacementPolicy JobReadyPods JobSuccessPolicy MinDomainsInPodTopologySpread
    PodDisruptionConditions PodIndexLabel PodLifecycleSleepAction PodLifecycleSleepActionAllowZero
    ServiceTrafficDistribution SidecarContainers StatefulSetAutoDeletePVC StatefulSetStartOrdinal
    ValidatingAdmissionPolicy
""")
"""Stable features, whose gates suites for older versions of Kubernetes still switch on."""
_ALWAYS_ON: Final = _GRADUATED | _words("""
    APIResponseCompression AggregatedDiscoveryRemoveBetaType AnyVolumeDataSource
    AuthorizeNodeWithSelectors AuthorizePodWebsocketUpgradeCreatePermission AuthorizeWithSelectors
    CRDValidationRatcheting ClearingNominatedNodeNameAfterBinding CustomResourceFieldSelectors
    DRAAdminAccess DRAPrioritizedList DRAResourceClaimDeviceStatus DeclarativeValidation
    DeclarativeValidationBeta DynamicResourceAllocation InPlacePodVerticalScaling JobManagedBy
    MatchLabelKeysInPodAffinity MatchLabelKeysInPodTopologySpread
    MatchLabelKeysInPodTopologySpreadSelectorMerge MultiCIDRServiceAllocator
    NodeInclusionPolicyInPodTopologySpread PodDeletionCost PodLevelResources
    PodLevelResourcesFixDefaulting
    PodObservedGenerationTracking PodSchedulingReadiness PortForwardWebsockets
    PreferSameTrafficDistribution ProcMountType RecoverVolumeExpansionFailure
    RecursiveReadOnlyMounts RelaxedEnvironmentVariableValidation ResourceHealthStatusMessage
    SELinuxChangePolicy ServiceAccountNodeAudienceRestriction ServiceAccountTokenJTI
    ServiceAccountTokenNodeBinding ServiceAccountTokenNodeBindingValidation
    ServiceAccountTokenPodNodeInfo ServiceCIDRStatusFieldWiping StorageVersionHash
    StrictIPCIDRValidation SupplementalGroupsPolicy TokenRequestServiceAccountUIDValidation
    TranslateStreamCloseWebsocketRequests UserNamespacesSupport VolumeAttributesClass WatchList
""")
_ALWAYS_OFF: Final = _words("""
    APIServerWebhookAuthenticationToken AllAlpha AllowUnsafeMalformedObjectDeletion
    AtomicWriteVolumeUserFields CBORServingAndStorage CompositePodGroup ContainerStopSignals
    CoordinatedLeaderElection CrossNamespaceVolumeDataSource DRADerivedAttributes
    DRADeviceCompatibilityGroups DRAListTypeAttributes DRANodeAllocatableResources
    DRAOptionalNodeOperations DRAPartitionableDevicesType DRAResourcePoolStatus
    DRAWorkloadResourceClaims DeclarativeValidationTakeover EmptyDirVolumeMode EvictionRequestAPI
    GRPCContainerProbeTLS GenericWorkload H2CContainerProbe ImageVolumeWithDigest
    InPlacePodVerticalScalingSchedulerPreemption KMSv1 ManifestBasedAdmissionControlConfig
    MutablePVNodeAffinity PodLogsQuerySplitStreams ShardedListAndWatch StatefulSetRecreateStrategy
    StorageVersionAPI TaintTolerationComparisonOperators TopologyAwareWorkloadScheduling
    UserNamespacesHostNetworkSupport VolumeBindMountOptions WorkloadWithJob
""")
_IGNORED: Final = _words("""
    APIServerTracing APIServingWithRoutine CPUManagerPolicyAlphaOptions CPUManagerPolicyBetaOptions
    CPUManagerPolicyOptions CRIListStreaming CSIVolumeHealth ChangeContainerStatusOnKubeletRestart
    CloudControllerManagerWatchBasedRoutesReconciliation CloudControllerManagerWebhook
    ConcurrentWatchObjectDecode ConsistentListFromCache ContainerCheckpoint ContextualLogging
    CustomCPUCFSQuotaPeriod DRASchedulerFilterTimeout DetectCacheInconsistency
    DisableCPUQuotaWithExclusiveCPUs DisableNodeKubeProxyVersion EtcdRangeStream EventedPLEG
    ExecProbeTimeout ExtendWebSocketsToKubelet GitRepoVolumeDriver GracefulNodeShutdown
    GracefulNodeShutdownBasedOnPodPriority HugepageAwareEviction ImageMaximumGCAge
    InPlacePodVerticalScalingExclusiveCPUs InPlacePodVerticalScalingExclusiveMemory
    KubeletCgroupDriverFromCRI KubeletCrashLoopBackOffMax KubeletEnsureSecretPulledImages
    KubeletFineGrainedAuthz KubeletInUserNamespace KubeletPSI KubeletPodResourcesDynamicResources
    KubeletPodResourcesGet KubeletPodResourcesListUseActivePods KubeletRegistrationGetOnExistsOnly
    KubeletSeparateDiskGC KubeletServiceAccountTokenForCredentialProviders KubeletTracing
    ListFromCacheSnapshot LocalStorageCapacityIsolationFSQuotaMonitoring MemoryQoS NFTablesNetlink
    NFTablesProxyMode NativeHistograms NodeLogQuery NodeSwap NominatedNodeNameForExpectation
    OpportunisticBatching PLEGOnDemandRelist PodAndContainerStatsFromCRI PodLevelResourceManagers
    PodReadyToStartContainersCondition PodsAPI QOSReserved ReduceDefaultCrashLoopBackOffDecay
    ReloadKubeletClientCAFile ReloadKubeletServerCertificateFile RotateKubeletServerCertificate
    SELinuxMount SchedulerAsyncAPICalls SchedulerAsyncPreemption SchedulerPopFromBackoffQ
    SeparateTaintEvictionController SizeBasedListCostEstimate StaleControllerConsistencyDaemonSet
    StaleControllerConsistencyHPA StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet
    StaleControllerConsistencyStatefulSet StatefulSetSemanticRevisionComparison
    StorageCapacityScoring SystemdWatchdog TopologyManagerPolicyAlphaOptions
    TopologyManagerPolicyBetaOptions TopologyManagerPolicyOptions
    WatchCacheInitializationPostStartHook WatchListCompression WinDSR WinOverlay
    WindowsCPUAndMemoryAffinity WindowsGracefulNodeShutdown WindowsHostNetwork
""")
"""Gates of other components, and of kube-apiserver's logs and caches."""
_GATE_OF_KIND: Final = {
    "ClusterTrustBundle": "ClusterTrustBundle",
    "DeviceTaintRule": "DRADeviceTaintRules",
    "MutatingAdmissionPolicy": "MutatingAdmissionPolicy",
    "MutatingAdmissionPolicyBinding": "MutatingAdmissionPolicy",
    "PodCertificateRequest": "PodCertificateRequest",
    "StorageVersionMigration": "StorageVersionMigrator",
}


def read_feature_gates(
    assignments: Sequence[str], release: Release = DEFAULT_RELEASE
) -> frozenset[str]:
    """Return ``release.gates`` as the assignments change them. Raises Refused."""
    wanted = {}
    for assignment in assignments:
        name, _, value = (part.strip() for part in assignment.removeprefix("kube:").partition("="))
        wanted[name] = parse_bool(f"--feature-gates: {name}", value)
    versioned = DEFAULT_RELEASE.gates
    for name, is_on in wanted.items():
        allowed = _ALWAYS_ON | (versioned - _INCOMPLETE) if is_on else _ALWAYS_OFF | versioned
        if name not in allowed | _IGNORED:
            raise Refused(f"--feature-gates: {name}={str(is_on).lower()} is not supported")
    enabled = frozenset(name for name in versioned if wanted.get(name, name in release.gates))
    if "ClusterTrustBundleProjection" in enabled and "ClusterTrustBundle" not in enabled:
        raise Refused("--feature-gates: ClusterTrustBundleProjection needs ClusterTrustBundle=true")
    return enabled


def read_runtime_config(
    assignments: Sequence[str], gates: Collection[str], release: Release = DEFAULT_RELEASE
) -> Kinds:
    """Return the kinds to serve. A beta kind needs both its API version and its gate.

    Raises Refused for an API version that is not implemented, and for hiding a stable one.
    """
    wanted = {}
    for assignment in assignments:
        name, _, value = assignment.partition("=")
        wanted[name] = parse_bool(f"--runtime-config: {name}", value or "true")
    # In Kubernetes the metrics API belongs to metrics-server.
    kinds = [kind for kind in release.kinds.all() if kind.group != "metrics.k8s.io"]
    kinds += BETA.all()
    known = {name for kind in kinds for name in _switches(kind)} | {"api/v1", "api/alpha"}
    stable = {name for kind in kinds if "beta" not in kind.version for name in _switches(kind)}
    for name, is_wanted in wanted.items():
        if is_wanted and name not in known:
            raise Refused(f"--runtime-config: {name} is not implemented")
        if not is_wanted and (name in stable or name == "api/v1"):
            raise Refused(f"--runtime-config: {name} cannot be switched off")
    return Kinds(kind for kind in kinds if _is_served(kind, wanted, gates))


def _switches(kind: Kind) -> tuple[str, ...]:
    """Return the keys of ``--runtime-config`` that cover a kind, the most specific first."""
    level = "api/beta" if "beta" in kind.version else "api/ga"
    return f"{kind.api_version}/{kind.plural}", kind.api_version, level, "api/all"


def _is_served(kind: Kind, wanted: Mapping[str, bool], gates: Collection[str]) -> bool:
    if kind.kind in _GATE_OF_KIND and _GATE_OF_KIND[kind.kind] not in gates:
        return False
    is_stable = "beta" not in kind.version
    return next((wanted[name] for name in _switches(kind) if name in wanted), is_stable)
