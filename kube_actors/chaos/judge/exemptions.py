"""The exemptions of ``chaos run``: all reasons why an observed failure does not fail the run."""

from typing import Final

from kube_actors.campaign import Exemption

NO_LIMIT: Final = Exemption(
    "no-limit",
    "A Service lost requests or was not measured, or a drain was blocked, but no limit was set "
    "for that.",
)
SMALL_CLUSTER: Final = Exemption(
    "small-cluster",
    "A rollout did not finish only because the test cluster has no room for its new pods.",
)
RESTART: Final = Exemption(
    "restart",
    "Requests failed while a single-fault run restarted all pods or "
    "took down a group's majority. No "
    "system stays available through that.",
)
LEFT_OUT: Final = Exemption(
    "left-out",
    "A Service got no load, because `--exclude` names it, it points outside the cluster, or it is "
    "meant to have no pod.",
)
SILENT_ENDPOINT: Final = Exemption(
    "silent-endpoint",
    "Some endpoints of a Service did not answer even before the faults, so one answering endpoint "
    "counts as recovered.",
)
DECLINED_PROBE: Final = Exemption(
    "declined-probe",
    "A stopping or unready pod failed only its probe's path, and still served its other pages.",
)
CHANGED_RESPONSE: Final = Exemption(
    "changed-response",
    "A page's status or redirect changed under the faults, but it gave no server error.",
)
BARE_POD: Final = Exemption(
    "bare-pod",
    "A single-fault run deleted a pod that no controller replaces.",
)
RECOVERED_CRASH: Final = Exemption(
    "recovered-crash", "A container crashed by itself, and the application recovered."
)
DAMAGED_MEMBER: Final = Exemption(
    "damaged-member",
    "A real pod refused to start after a fault had damaged its disk. If its group then had no "
    "majority, failed requests and reads are excused too. After a full disk, or a failed sync at a "
    "crash point, only a minority may refuse.",
)
CORRUPT_ONLY_COPY: Final = Exemption(
    "corrupt-only-copy",
    "Requests or reads kept failing after a fault had corrupted a file of a pod that has no "
    "replica. The run counts as not measured.",
)
UNFINISHED_SET_UP: Final = Exemption(
    "unfinished-set-up",
    "After a power cut in the first start, a minority of a workload's pods did not start, or the "
    "client's set-up could not be repeated.",
)
NO_START_ON_FUSE: Final = Exemption(
    "no-start-on-fuse",
    "The application had started in the run without faults, but did not start when it was "
    "installed anew on FUSE volumes, for the crash points. The run counts as not measured.",
)
FULL_VOLUME: Final = Exemption(
    "full-volume",
    "The writes for the crash points filled a volume, and the store then failed to start or to "
    "answer. The run counts as not measured. Wrong or missing data still fails it.",
)
LIMITED_READ: Final = Exemption(
    "limited-read",
    "The ageing wrote more than the reads can check. Even before any fault, they timed out, "
    "failed with an error about their size, or kept their length while the writes went on. Or the "
    "final reads had a round number of only the oldest or newest values, as a full page has. Or "
    "the application was still working off its backlog at the end. The run counts as not measured.",
)
FAILED_JOB: Final = Exemption(
    "failed-job",
    "A Job other than a Helm hook had failed by the end, or its pods were still failing. With a "
    "limit on requests, a Job that failed for good before any fault fails `start` instead.",
)
LAGGING_REPLICA: Final = Exemption(
    "lagging-replica",
    "A read after recovery failed or was wrong, and all later reads were right.",
)
STANDBY_REPLICA: Final = Exemption(
    "standby-replica",
    "A ready replica refused the final reads, but as many replicas had refused reads before the "
    "faults.",
)
UNACKNOWLEDGED_WRITE: Final = Exemption(
    "unacknowledged-write", "A write that failed or timed out was applied more than once."
)
PASSING_DUPLICATE: Final = Exemption(
    "passing-duplicate",
    "A read during the faults had a value more than once, but the final reads have it once.",
)
STALE_READ: Final = Exemption(
    "stale-read",
    "A read missed a value that had been acknowledged or read before, and `--max-stale` allows "
    "that or was not given.",
)
FAILED_READ: Final = Exemption(
    "reads-failed", "A read during the faults failed, and the final reads succeeded."
)
VANISHED_READ: Final = Exemption(
    "vanished-read",
    "An unacknowledged value was read and later disappeared, and `--max-stale` was not given.",
)
UNDECIDED_HISTORY: Final = Exemption(
    "undecided-history",
    "The checker gave up on the pods' history, or no operation or no read in it completed, and "
    "`--model` was not given.",
)
DUPLICATE_DELIVERY: Final = Exemption(
    "duplicate-delivery",
    "A queue delivered an element more than once, which at-least-once delivery allows.",
)
UNANSWERED_DEQUEUE: Final = Exemption(
    "unanswered-dequeue",
    "Under faults, one or two acknowledged elements never came out of a queue, but dequeues with "
    "an unknown outcome may have taken them.",
)
MISSED_FAULT: Final = Exemption(
    "missed-fault",
    "A generated or repeated fault found its target already down, or the API refused a fault, but "
    "other faults were injected.",
)
ABSENT_FILE: Final = Exemption(
    "absent-file",
    "The run without faults had a kind of file, but the run that was to corrupt it had none with "
    "data. That run counts as not measured.",
)
UNTESTED_UPGRADE: Final = Exemption(
    "untested-upgrade",
    "You did not ask for an upgrade, and the chart's templates refused its upgrade to itself, or "
    "a hook failed that this machine cannot run, or that may need a scripted pod.",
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
    CORRUPT_ONLY_COPY,
    UNFINISHED_SET_UP,
    NO_START_ON_FUSE,
    FULL_VOLUME,
    LIMITED_READ,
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
    ABSENT_FILE,
    UNTESTED_UPGRADE,
)
