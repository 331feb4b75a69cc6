"""Reads kube-apiserver's ``--feature-gates`` and ``--runtime-config``.

The gates and their defaults are those of Kubernetes 1.36 (pkg/features/kube_features.go). A gate
that no list below names is unknown, or on by default and not implemented; it is refused.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from kube_actors.api import BUILTIN, Kind, Kinds
from kube_actors.cluster.stand_ins.go_flags import parse_bool
from kube_actors.cluster.stand_ins.server import Refused


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


_OPTIONAL: Final = _words("""
    ClusterTrustBundle ClusterTrustBundleProjection MaxUnavailableStatefulSet StorageVersionMigrator
""")
"""Off by default, and implemented."""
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
    CRDValidationRatcheting CSIServiceAccountTokenSecrets ClearingNominatedNodeNameAfterBinding
    ConstrainedImpersonation ContainerRestartRules CustomResourceFieldSelectors DRAAdminAccess
    DRAPrioritizedList DRAResourceClaimDeviceStatus DeclarativeValidation DeclarativeValidationBeta
    DeploymentReplicaSetTerminatingReplicas DynamicResourceAllocation EnvFiles
    HPAConfigurableTolerance HostnameOverride ImageVolume InPlacePodLevelResourcesVerticalScaling
    InPlacePodVerticalScaling InPlacePodVerticalScalingInitContainers JobManagedBy
    MatchLabelKeysInPodAffinity MatchLabelKeysInPodTopologySpread
    MatchLabelKeysInPodTopologySpreadSelectorMerge MultiCIDRServiceAllocator
    MutableCSINodeAllocatableCount MutablePodResourcesForSuspendedJobs
    MutableSchedulingDirectivesForSuspendedJobs MutatingAdmissionPolicy
    NodeInclusionPolicyInPodTopologySpread PodDeletionCost PodLevelResources
    PodObservedGenerationTracking PodSchedulingReadiness PodTopologyLabelsAdmission
    PortForwardWebsockets PreferSameTrafficDistribution ProcMountType RecoverVolumeExpansionFailure
    RecursiveReadOnlyMounts RelaxedEnvironmentVariableValidation RelaxedServiceNameValidation
    ResourceHealthStatus ResourceHealthStatusMessage RestartAllContainersOnContainerExits
    SELinuxChangePolicy ServiceAccountNodeAudienceRestriction ServiceAccountTokenJTI
    ServiceAccountTokenNodeBinding ServiceAccountTokenNodeBindingValidation
    ServiceAccountTokenPodNodeInfo ServiceCIDRStatusFieldWiping StorageVersionHash
    StrictIPCIDRValidation SupplementalGroupsPolicy TokenRequestServiceAccountUIDValidation
    TranslateStreamCloseWebsocketRequests UserNamespacesSupport VolumeAttributesClass WatchList
""")
_ALWAYS_OFF: Final = _words("""
    AllAlpha AllowUnsafeMalformedObjectDeletion CBORServingAndStorage ContainerStopSignals
    CoordinatedLeaderElection CrossNamespaceVolumeDataSource DRADeviceTaintRules
    DRAListTypeAttributes DRANodeAllocatableResources DRAResourcePoolStatus
    DRAWorkloadResourceClaims DeclarativeValidationTakeover GenericWorkload HPAScaleToZero
    ImageVolumeWithDigest KMSv1 ManifestBasedAdmissionControlConfig MutablePVNodeAffinity
    PodCertificateRequest PodLogsQuerySplitStreams ShardedListAndWatch StorageVersionAPI
    TaintTolerationComparisonOperators TopologyAwareWorkloadScheduling
    UserNamespacesHostNetworkSupport VolumeLimitScaling WorkloadWithJob
""")
_IGNORED: Final = _words("""
    APIServerTracing APIServingWithRoutine CPUManagerPolicyAlphaOptions CPUManagerPolicyBetaOptions
    CPUManagerPolicyOptions CRIListStreaming CSIVolumeHealth ChangeContainerStatusOnKubeletRestart
    CloudControllerManagerWatchBasedRoutesReconciliation CloudControllerManagerWebhook
    ConcurrentWatchObjectDecode ConsistentListFromCache ContainerCheckpoint ContextualLogging
    CustomCPUCFSQuotaPeriod DRASchedulerFilterTimeout DetectCacheInconsistency
    DisableCPUQuotaWithExclusiveCPUs DisableNodeKubeProxyVersion EventedPLEG ExecProbeTimeout
    ExtendWebSocketsToKubelet GitRepoVolumeDriver GracefulNodeShutdown
    GracefulNodeShutdownBasedOnPodPriority ImageMaximumGCAge InPlacePodVerticalScalingExclusiveCPUs
    InPlacePodVerticalScalingExclusiveMemory KubeletCgroupDriverFromCRI KubeletCrashLoopBackOffMax
    KubeletEnsureSecretPulledImages KubeletFineGrainedAuthz KubeletInUserNamespace KubeletPSI
    KubeletPodResourcesDynamicResources KubeletPodResourcesGet KubeletPodResourcesListUseActivePods
    KubeletRegistrationGetOnExistsOnly KubeletSeparateDiskGC
    KubeletServiceAccountTokenForCredentialProviders KubeletTracing ListFromCacheSnapshot
    LocalStorageCapacityIsolationFSQuotaMonitoring MemoryQoS NFTablesProxyMode NodeLogQuery NodeSwap
    NominatedNodeNameForExpectation OpportunisticBatching PLEGOnDemandRelist
    PodAndContainerStatsFromCRI PodLevelResourceManagers PodReadyToStartContainersCondition PodsAPI
    QOSReserved ReduceDefaultCrashLoopBackOffDecay ReloadKubeletClientCAFile
    ReloadKubeletServerCertificateFile RotateKubeletServerCertificate SELinuxMount
    SchedulerAsyncAPICalls SchedulerAsyncPreemption SchedulerPopFromBackoffQ
    SeparateTaintEvictionController SizeBasedListCostEstimate StaleControllerConsistencyDaemonSet
    StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet
    StaleControllerConsistencyStatefulSet StatefulSetSemanticRevisionComparison
    StorageCapacityScoring SystemdWatchdog TopologyManagerPolicyAlphaOptions
    TopologyManagerPolicyBetaOptions TopologyManagerPolicyOptions
    WatchCacheInitializationPostStartHook WinDSR WinOverlay WindowsCPUAndMemoryAffinity
    WindowsGracefulNodeShutdown WindowsHostNetwork
""")
"""Gates of other components, and of kube-apiserver's logs and caches."""
_GATE_OF_BETA_KIND: Final = {
    "ClusterTrustBundle": "ClusterTrustBundle",
    "StorageVersionMigration": "StorageVersionMigrator",
}


def read_feature_gates(assignments: Sequence[str]) -> frozenset[str]:
    """Return the gates that are switched on although they are off by default. Raises Refused."""
    wanted = {}
    for assignment in assignments:
        name, _, value = (part.strip() for part in assignment.removeprefix("kube:").partition("="))
        wanted[name] = parse_bool(f"--feature-gates: {name}", value)
    for name, is_on in wanted.items():
        if name not in _OPTIONAL | _IGNORED | (_ALWAYS_ON if is_on else _ALWAYS_OFF):
            raise Refused(f"--feature-gates: {name}={str(is_on).lower()} is not supported")
    enabled = frozenset(name for name in _OPTIONAL if wanted.get(name))
    if "ClusterTrustBundleProjection" in enabled and "ClusterTrustBundle" not in enabled:
        raise Refused("--feature-gates: ClusterTrustBundleProjection needs ClusterTrustBundle=true")
    return enabled


def read_runtime_config(assignments: Sequence[str], gates: Collection[str]) -> Kinds:
    """Return the kinds to serve. A beta kind needs both its API version and its gate.

    Raises Refused for an API version that is not implemented, and for hiding a stable one.
    """
    wanted = {}
    for assignment in assignments:
        name, _, value = assignment.partition("=")
        wanted[name] = parse_bool(f"--runtime-config: {name}", value or "true")
    # In Kubernetes the metrics API belongs to metrics-server.
    kinds = [kind for kind in BUILTIN.all() if kind.group != "metrics.k8s.io"]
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
    if "beta" not in kind.version:
        return True
    is_wanted = next((wanted[name] for name in _switches(kind) if name in wanted), False)
    return is_wanted and _GATE_OF_BETA_KIND[kind.kind] in gates
