"""The types of observed harm and of root cause, and the ``Diagnosis`` that links the two."""

from typing import Literal

from attrs import frozen

from kube_actors.api import Object
from kube_actors.chaos.judge.causes.obstacles import Obstacle
from kube_actors.chaos.plan import PodState
from kube_actors.chaos.record import Exit, Hit, Holdup

# -- harms: what was observed


@frozen
class FailedRequests:
    """Requests to a Service failed during a period; ``reason`` is their most frequent error.

    ``is_outage`` is True if all requests of the period failed.
    """

    reason: str
    begin_s: float
    end_s: float
    is_outage: bool


@frozen
class LostMargin:
    """A workload still had a ready pod, but lost its quorum or broke a PodDisruptionBudget."""

    without_majority_s: float
    budgets: tuple[tuple[Object, float], ...]


@frozen
class HeldReplacement:
    """The replacement of a workload's lost pod was delayed.

    ``waited_s`` is None if the workload never recovered.
    """

    waited_s: float | None


@frozen
class StrandedPod:
    """A Deployment was unusually slow to replace a pod whose node had died."""


@frozen
class LoneStart:
    """After all pods of a StatefulSet restarted, ``pod`` had to become ready without its peers."""

    pod: PodState
    has_failed: bool


@frozen
class UnfinishedRollout:
    """A rollout did not finish. ``pod`` is a new pod that is not ready, if there is any."""

    pod: PodState | None


Harm = (
    FailedRequests
    | LostMargin
    | HeldReplacement
    | StrandedPod
    | LoneStart
    | Holdup
    | UnfinishedRollout
)

# -- causes: what the chain of events shows about the application


@frozen
class SingleReplica:
    """A root cause: the workload has only one replica, and a fault took that replica down."""


@frozen
class SingleEndpoint:
    """A root cause: a Service selects just one ready pod, and a fault took that pod down.

    ``pods`` is the number of ready pods among which the Service selects.
    """

    pods: int


@frozen
class EveryNode:
    """A root cause: the faults took down every node, so no application could stay available."""


@frozen
class RolloutPace:
    """A root cause: the workload's update strategy let a rollout stop too many pods at once."""


@frozen
class Colocated:
    """A root cause: several of the workload's pods ran on the node or in the zone that failed.

    ``moved_by`` lists the earlier faults, such as drains, that had moved the pods there.
    """

    pods: int
    is_zone: bool
    has_moved: bool
    moved_by: tuple[Hit, ...]


@frozen
class SeveralHit:
    """A root cause: one fault targeted several pods or, with ``by_nodes``, all their nodes."""

    pods: int
    by_nodes: bool = False


@frozen
class EvenQuorum:
    """A root cause: the workload's quorum needs all of its replicas, so none may fail."""


@frozen
class UnlimitedDrains:
    """A root cause: several drains evicted all of a workload's pods, which no PDB protects."""


@frozen
class Dependency:
    """A root cause: requests failed because faults took down Services that this Service needs.

    ``lingered_s`` is the time for which the failures went on after the Services in ``needs`` were
    back.
    """

    needs: tuple[str, ...]
    lingered_s: float


@frozen
class EarlyStop:
    """A root cause: terminating pods stopped serving while they were still Service endpoints."""


@frozen
class EarlyStart:
    """A root cause: new pods got requests too early, since ``containers`` lack a readiness probe.

    With ``is_listening``, the pods' port was open before they could serve.
    """

    containers: tuple[str, ...]
    is_listening: bool


@frozen
class PublishedUnready:
    """The Service sent requests to unready pods, because of ``publishNotReadyAddresses``."""


@frozen
class StaleEndpoint:
    """A root cause: a pod died suddenly, and stayed a Service endpoint until that was noticed."""


@frozen
class LongToleration:
    """A root cause: a pod stayed on a dead node, because its tolerations delayed its eviction."""


@frozen
class OrderedReady:
    """With ``OrderedReady``, a StatefulSet starts a pod only once the previous pod is ready."""


@frozen
class StrictBudgets:
    """A root cause: PodDisruptionBudgets refuse every eviction, even while all pods are ready."""

    budgets: tuple[Object, ...]


@frozen
class SlowStop:
    """A root cause: a drain had to wait for a pod that was slow to terminate."""


@frozen
class NoRoom:
    """A root cause: a rollout is deadlocked, because there is no room for its new pod.

    The new pod cannot be scheduled until an old pod stops, and the update strategy forbids stopping
    an old pod first.
    """


@frozen
class CrashBesideOldPod:
    """A root cause: a rollout's new pod crashed while an old pod still ran.

    ``claims`` names the PVCs that both pods mount, if any.
    """

    crash: Exit
    claims: tuple[str, ...]


Cause = (
    SingleReplica
    | SingleEndpoint
    | EveryNode
    | RolloutPace
    | Colocated
    | SeveralHit
    | EvenQuorum
    | UnlimitedDrains
    | Dependency
    | EarlyStop
    | EarlyStart
    | PublishedUnready
    | StaleEndpoint
    | LongToleration
    | OrderedReady
    | StrictBudgets
    | SlowStop
    | NoRoom
    | CrashBesideOldPod
)
Wait = (
    Literal["no replacement", "node away", "slow stop", "toleration", "unready", "start", "probe"]
    | PodState
)
"""What a workload waited for during an outage. A ``PodState`` is a pod that could not start."""


@frozen
class Diagnosis:
    """One harm, such as an outage, with its root cause and the evidence for that cause.

    ``subject`` is the Service, ``--probe`` or workload that suffered the harm.

    Attributes:
        workloads: The workloads behind the subject; the workload that the cause is about comes
            first.
        cause: None unless a chain of recorded events shows a cause.
        faults: The faults that led to the cause or, without a cause, those at the time of the harm.
        obstacles: What the cluster reported about the pods that it removed or could not start.
        waits: What the pods waited for during an outage, besides the obstacles.
        crashes: The containers of the workloads that ended by themselves during the harm.
    """

    subject: str
    workloads: tuple[str, ...]
    harm: Harm
    cause: Cause | None = None
    faults: tuple[Hit, ...] = ()
    obstacles: tuple[Obstacle, ...] = ()
    waits: tuple[Wait, ...] = ()
    crashes: tuple[Exit, ...] = ()
