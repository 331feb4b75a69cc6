"""Every reason for which a failure that a run saw is not a finding."""

from typing import Final

from kube_actors.campaign import Exemption

NO_LIMIT: Final = Exemption(
    "no-limit",
    "A Service lost requests or was not measured, or a drain was held up, and no limit forbids "
    "that.",
)
SMALL_CLUSTER: Final = Exemption(
    "small-cluster",
    "A rollout did not finish only because the test cluster has no room for its new pods.",
)
RESTART: Final = Exemption(
    "restart",
    "Requests failed while the sweep restarted all pods or left a group without a majority, which "
    "no system can serve through.",
)
LEFT_OUT: Final = Exemption(
    "left-out",
    "A Service got no load: `--exclude` names it, it leads out of the cluster, or it is meant to "
    "have no pod.",
)
SILENT_ENDPOINT: Final = Exemption(
    "silent-endpoint",
    "Some endpoints of a Service did not answer before any fault, so recovery needs only one that "
    "does.",
)
DECLINED_PROBE: Final = Exemption(
    "declined-probe",
    "A stopping or unready pod failed only the page of its probe, and visitors were served.",
)
CHANGED_RESPONSE: Final = Exemption(
    "changed-response",
    "A page gave another status or redirect than before the faults, but no server error.",
)
BARE_POD: Final = Exemption("bare-pod", "The sweep deleted a pod that nothing replaces.")
RECOVERED_CRASH: Final = Exemption(
    "recovered-crash", "A container crashed by itself, and the application recovered."
)
DAMAGED_MEMBER: Final = Exemption(
    "damaged-member",
    "A real pod refused to start after a fault had damaged its disk. If that left no majority of "
    "a group, requests and reads could fail too.",
)
FAILED_JOB: Final = Exemption(
    "failed-job", "A Job that is no hook had failed at the end, or its pods were still failing."
)
LAGGING_REPLICA: Final = Exemption(
    "lagging-replica",
    "A read after recovery failed or was wrong, and all later reads were right.",
)
STANDBY_REPLICA: Final = Exemption(
    "standby-replica",
    "A ready replica served no read, and as many did not before the faults.",
)
UNACKNOWLEDGED_WRITE: Final = Exemption(
    "unacknowledged-write", "A write that failed or timed out was applied more than once."
)
PASSING_DUPLICATE: Final = Exemption(
    "passing-duplicate",
    "A read during the faults had a value more than once, and the final reads have it once.",
)
STALE_READ: Final = Exemption(
    "stale-read",
    "A read lacked a value that was known to be there, and `--max-stale` allows that or was not "
    "given.",
)
FAILED_READ: Final = Exemption(
    "reads-failed", "A read during the faults failed, and the final reads succeeded."
)
VANISHED_READ: Final = Exemption(
    "vanished-read",
    "A value that was never acknowledged was read, and then gone, and `--max-stale` was not given.",
)
UNDECIDED_HISTORY: Final = Exemption(
    "undecided-history",
    "The pods' history is too hard to judge, or none of its operations or reads completed, and "
    "`--model` was not given.",
)
DUPLICATE_DELIVERY: Final = Exemption(
    "duplicate-delivery", "A queue delivered an element more than once, which most queues may."
)
UNANSWERED_DEQUEUE: Final = Exemption(
    "unanswered-dequeue",
    "Under faults, one or two acknowledged elements never came out of a queue, but dequeues with "
    "an unknown outcome may have taken them.",
)
MISSED_FAULT: Final = Exemption(
    "missed-fault",
    "A generated or repeated fault found its target down, or the API refused a fault, and others "
    "were injected.",
)
UNREACHABLE_POD: Final = Exemption(
    "unreachable-pod",
    "A network or clock fault cannot reach real pods in this set-up, and others were injected.",
)

EXEMPTIONS: Final = (
    NO_LIMIT,
    SMALL_CLUSTER,
    RESTART,
    LEFT_OUT,
    SILENT_ENDPOINT,
    DECLINED_PROBE,
    CHANGED_RESPONSE,
    BARE_POD,
    RECOVERED_CRASH,
    DAMAGED_MEMBER,
    FAILED_JOB,
    LAGGING_REPLICA,
    STANDBY_REPLICA,
    UNACKNOWLEDGED_WRITE,
    PASSING_DUPLICATE,
    STALE_READ,
    FAILED_READ,
    VANISHED_READ,
    UNDECIDED_HISTORY,
    DUPLICATE_DELIVERY,
    UNANSWERED_DEQUEUE,
    MISSED_FAULT,
    UNREACHABLE_POD,
)
