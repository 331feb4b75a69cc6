"""The exemptions of ``chaos run``: all reasons why an observed failure is correct behaviour."""

from typing import Final

from kube_actors.campaign import Exemption

WITHIN_LIMIT: Final = Exemption(
    "within-limit",
    "Requests or reads failed, a page changed or a drain waited, but no more than your limits "
    "allow. Without a limit, some pod kept serving, or the outage lasted at most a second.",
)
NO_SPARE: Final = Exemption(
    "no-spare",
    "A Service was down while no pod was left to serve: a single replica or a bare pod was gone, "
    "a `Recreate` or a failover was under way, or faults had hit all pods or a majority.",
)
LEFT_OUT: Final = Exemption(
    "left-out",
    "A Service got no load, because `--exclude` names it, it points outside the cluster, or it is "
    "meant to have no pod.",
)
STANDBY: Final = Exemption(
    "standby",
    "A member of a headless Service, or a replica of a store, refused requests as it or a peer "
    "had done before the faults.",
)
DECLINED_PROBE: Final = Exemption(
    "declined-probe",
    "A stopping or unready pod failed only its probe's path, and still served its other pages.",
)
RECOVERED_CRASH: Final = Exemption(
    "recovered-crash",
    "A container exited during the start or after a fault, or a Job failed after a fault, and the "
    "application recovered.",
)
DAMAGED_MEMBER: Final = Exemption(
    "damaged-member",
    "A store refused to start or to answer, and so served no wrong data, after a fault had "
    "corrupted its files. After any other disk fault, or a power cut in the first start, only a "
    "minority of its members may refuse.",
)
STALE_READ: Final = Exemption(
    "stale-read",
    "A read missed a value that had been acknowledged or read before, later reads had it, and "
    "`--max-stale` allows that or was not given.",
)
UNKNOWN_OUTCOME: Final = Exemption(
    "unknown-outcome",
    "An operation without a response may have had an effect or not: its value was read and later "
    "disappeared, and `--max-stale` was not given, or it dequeued one of at most two missing "
    "elements.",
)
DUPLICATE_DELIVERY: Final = Exemption(
    "duplicate-delivery",
    "A queue delivered an element more than once, which at-least-once delivery allows.",
)
MISSED_FAULT: Final = Exemption(
    "missed-fault",
    "A generated or repeated fault found its target already down or its file absent, or the API "
    "refused a generated fault.",
)
REFUSED_UPGRADE: Final = Exemption(
    "refused-upgrade",
    "You did not ask for an upgrade, and the chart's templates refused its upgrade to itself.",
)

EXEMPTIONS: Final = (
    WITHIN_LIMIT,
    NO_SPARE,
    LEFT_OUT,
    STANDBY,
    DECLINED_PROBE,
    RECOVERED_CRASH,
    DAMAGED_MEMBER,
    STALE_READ,
    UNKNOWN_OUTCOME,
    DUPLICATE_DELIVERY,
    MISSED_FAULT,
    REFUSED_UPGRADE,
)
