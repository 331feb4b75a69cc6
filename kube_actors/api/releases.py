"""The versions of Kubernetes that a cluster can be, and the one table of what differs between them.

As with kube-apiserver's ``--emulated-version``, a version selects the served kinds and the defaults
of the feature gates. The schemas are always those of the newest version, so every version reads
what another has stored. Other code asks for a gate or a kind, and never compares versions.
"""

import re
from functools import cache
from typing import Final, NamedTuple

from kube_actors._base.frozen import frozen
from kube_actors.api.kinds import BUILTIN, Kinds


class _Additions(NamedTuple):
    """The kinds that became stable in a version, and the gates that became on by default."""

    kinds: str = ""
    gates: str = ""


# Source: test/compatibility_lifecycle/reference/versioned_feature_list.yaml of Kubernetes. A gate
# is listed only if switching it changes something here.
_ADDED_IN: Final = {
    "1.34": _Additions(),
    "1.35": _Additions(
        gates="""
        CSIServiceAccountTokenSecrets ContainerRestartRules DeploymentReplicaSetTerminatingReplicas
        EnvFiles HPAConfigurableTolerance HostnameOverride ImageVolume
        MutableCSINodeAllocatableCount PodTopologyLabelsAdmission
        """,
    ),
    "1.36": _Additions(
        kinds="MutatingAdmissionPolicy MutatingAdmissionPolicyBinding",
        gates="""
        ConstrainedImpersonation DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaints
        DRAExtendedResource DRAPartitionableDevices InPlacePodLevelResourcesVerticalScaling
        InPlacePodVerticalScalingInitContainers MutablePodResourcesForSuspendedJobs
        MutableSchedulingDirectivesForSuspendedJobs MutatingAdmissionPolicy NodeDeclaredFeatures
        RelaxedServiceNameValidation ResourceHealthStatus RestartAllContainersOnContainerExits
        """,
    ),
    "1.37": _Additions(
        kinds="ClusterTrustBundle DeviceTaintRule PodCertificateRequest StorageVersionMigration",
        gates="""
        ClusterTrustBundle ClusterTrustBundleProjection DRADeviceTaintRules
        ExcludeAdmissionWebhookVirtualResources HPAGeneration HPAScaleToZero
        MaxUnavailableStatefulSet PodCertificateRequest StorageVersionMigrator VolumeLimitScaling
        """,
    ),
}
_OLDEST, *_, _NEWEST = _ADDED_IN
SUPPORTED_VERSIONS: Final = f"{_OLDEST} to {_NEWEST}"
_VERSION: Final = re.compile(r"v?([0-9]+\.[0-9]+)(?:\.(0|[1-9][0-9]{0,2}))?")


@frozen
class Release:
    """A version of Kubernetes. ``minor`` is as in "1.37"; ``patch`` is only reported."""

    minor: str
    patch: int = 0

    def __str__(self) -> str:
        """Return the version as Kubernetes reports it, such as ``v1.37.0``."""
        return f"v{self.minor}.{self.patch}"

    @property
    def kinds(self) -> Kinds:
        """The built-in kinds that this version serves by default."""
        return _kinds(self.minor)

    @property
    def gates(self) -> frozenset[str]:
        """Of the gates whose default depends on the version, those that are on."""
        return _gates(self.minor)


DEFAULT_RELEASE: Final = Release(_NEWEST)
OLDEST_RELEASE: Final = Release(_OLDEST)


def release_of(version: object) -> Release:
    """Parse a version such as "1.36", "1.36.2" or "v1.36.2". Raises ValueError for any other."""
    if isinstance(version, Release):
        return version
    if not isinstance(version, str) or not (match := _VERSION.fullmatch(version)):
        raise ValueError(f'expected a version such as "{_NEWEST}", not {version!r}')
    if match[1] not in _ADDED_IN:
        raise ValueError(f"Kubernetes {match[1]} is not supported: choose {SUPPORTED_VERSIONS}")
    return Release(match[1], int(match[2] or 0))


def _split_at(minor: str) -> tuple[list[_Additions], list[_Additions]]:
    """Return the additions up to and including a version, and the later ones."""
    additions, end = list(_ADDED_IN.values()), list(_ADDED_IN).index(minor) + 1
    return additions[:end], additions[end:]


@cache
def _kinds(minor: str) -> Kinds:
    later = {kind for each in _split_at(minor)[1] for kind in each.kinds.split()}
    return Kinds(kind for kind in BUILTIN.all() if kind.kind not in later) if later else BUILTIN


@cache
def _gates(minor: str) -> frozenset[str]:
    return frozenset(gate for each in _split_at(minor)[0] for gate in each.gates.split())
