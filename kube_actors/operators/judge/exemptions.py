"""The only reasons for which an observation of a run does not count as a finding.

A verdict lists the exemptions that it used. Each exemption is tested together with the most similar
real bug, in ``tests/operators/test_exemptions.py``.
"""

from typing import Final

from kube_actors.campaign import Exemption

ISSUED: Final = Exemption(
    "issued",
    (
        "A value or name differs between runs because it came from the clock or the cluster, "
        "or is generated anew in every run."
    ),
)
VARIES: Final = Exemption(
    "varies",
    "The difference also occurs without faults: in another schedule, on a timer, or later.",
)
REPORTED: Final = Exemption(
    "reported",
    "A fault is not blamed for what also happens without one: a reported race or leak, or the "
    "value of a run that creates the final spec directly.",
)
HISTORY: Final = Exemption(
    "history",
    "Only traces of the past differ: the older entries of a list of events, or a condition or "
    "status field that one run has cleared to False, 0 or empty, and the other never set.",
)
BOOKKEEPING: Final = Exemption(
    "bookkeeping", "The field is kopf's or kubectl's record of how the object was handled."
)
IGNORED: Final = Exemption(
    "ignored",
    "The field matches a pattern of --ignore, or is a real container's restart count or "
    "last state.",
)
OPAQUE_FILE: Final = Exemption(
    "opaque-file",
    (
        "A file in the operator's volume is a log, a scratch file, binary or large, "
        "so its content is not compared."
    ),
)
RESTARTED: Final = Exemption(
    "restarted",
    "The operator exited and was restarted, but not often enough to count as a crash loop.",
)
SLOW: Final = Exemption(
    "slow",
    "The violation was gone when the run was repeated with a longer wait for the operator, and "
    "without coarse jumps of the clock.",
)
NOT_SECRET: Final = Exemption(
    "not-secret",
    "The logged value is a name in the cluster, a user's or host's name, or a public key.",
)
OPTIONAL: Final = Exemption(
    "optional", "A request or connection failed, and the operator did its work without it."
)
BY_DESIGN: Final = Exemption(
    "by-design",
    "Something stays as it is on purpose: a volume, a Job, a record in the status, an object in "
    "use, one that the operator makes for itself, or one that it makes only once.",
)

STILL_FINDINGS: Final = {
    ISSUED: (
        "a time from your manifests; an expiry date that is wrong by days; a missed rollout; an "
        "outdated generation; copies of a generated value that differ"
    ),
    VARIES: (
        "any other field; a race; copies of a generated value that differ; an object that outlives "
        "its owner"
    ),
    REPORTED: "any other field or leak; any other value, unless the field is in such a race",
    HISTORY: (
        "another newest entry; a repeated entry outside a status; the order of a list in a spec; "
        "a condition that was never True; `Ready`, `Available`, `Reconciled` or `Synced`"
    ),
    BOOKKEEPING: "a handler's result, if both runs handled the same versions",
    IGNORED: "any other field; a container that keeps crashing",
    OPAQUE_FILE: "other text files; a missing binary file",
    RESTARTED: "the third exit, not counting three for each fault",
    SLOW: "a violation that outlasts the longer wait",
    NOT_SECRET: "a URL with a password; a generated value, whatever its key",
    OPTIONAL: "a forbidden write in a step; a forbidden read that leaves a step undone",
    BY_DESIGN: (
        "a condition's status; a status field that misses an update; a stuck deletion, unless "
        "another of your objects names the deleted object; a leak of another kind of object; a "
        "deleted workload or Service that the operator watches"
    ),
}
"""Each exemption, with the most similar observations that it does not excuse."""
