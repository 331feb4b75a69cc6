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
    "The field is in a reported race, or has the same final value as in another run "
    "without faults, such as one that creates the final spec directly.",
)
HISTORY: Final = Exemption(
    "history",
    "The field is a list of past events, and only its older entries, their "
    "order or their number differ.",
)
BOOKKEEPING: Final = Exemption(
    "bookkeeping", "The field is kopf's or kubectl's record of how the object was handled."
)
LAPSED: Final = Exemption(
    "lapsed-condition",
    "Only one of the compared runs has this condition or status field, with a value that means "
    "the same as its absence: False, 0 or empty.",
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
OUTLIVES: Final = Exemption(
    "outlives",
    (
        "An object was left over after the user's objects were deleted, "
        "but the same happens without faults."
    ),
)
RESTARTED: Final = Exemption(
    "restarted",
    "The operator exited and was restarted, but not often enough to count as a crash loop.",
)
SLOW: Final = Exemption(
    "slow", "The violation was gone when the run was repeated with a longer wait for the operator."
)
NOT_REPEATED: Final = Exemption(
    "not-repeated", "The violation did not happen again when the run was repeated."
)
NOT_SECRET: Final = Exemption(
    "not-secret",
    "The logged value is a name in the cluster, a user's or host's name, or a public key.",
)
OPTIONAL: Final = Exemption(
    "optional", "A request or connection failed, and the operator did its work without it."
)
NEEDS_SERVER: Final = Exemption(
    "needs-server", "The operator failed to connect to a server, or called into a simulated pod."
)
BY_DESIGN: Final = Exemption(
    "by-design",
    (
        "An update or deletion had no effect, perhaps on purpose: the field is fixed at creation, "
        "the operator ignores most updates, or the object is in use."
    ),
)
OTHER_INPUT: Final = Exemption(
    "other-input",
    (
        "An updated object was not compared with a new object, "
        "because the operator cannot satisfy the spec, or the two specs differ."
    ),
)
NEVER_REPAIRED: Final = Exemption(
    "never-repaired",
    "The test deleted or edited an object that the operator created, and no restart repairs it.",
)

EXEMPTIONS: Final = (
    ISSUED,
    VARIES,
    REPORTED,
    HISTORY,
    BOOKKEEPING,
    LAPSED,
    IGNORED,
    OPAQUE_FILE,
    OUTLIVES,
    RESTARTED,
    SLOW,
    NOT_REPEATED,
    NOT_SECRET,
    OPTIONAL,
    NEEDS_SERVER,
    BY_DESIGN,
    OTHER_INPUT,
    NEVER_REPAIRED,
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
    REPORTED: "any other field; any other value, unless the field is in such a race",
    HISTORY: (
        "another newest entry; a repeated entry outside a status; the order of a list in a spec"
    ),
    BOOKKEEPING: "a handler's result, if both runs handled the same versions",
    LAPSED: "a condition that was never True; `Ready`, `Available`, `Reconciled` or `Synced`",
    IGNORED: "any other field; a container that keeps crashing",
    OPAQUE_FILE: "other text files; a missing binary file",
    OUTLIVES: "a leak of another object",
    RESTARTED: "the third exit, not counting three for each fault",
    SLOW: "a violation that outlasts the longer wait",
    NOT_REPEATED: (
        "a violation of `always`, `no-loss` or `no-secret-logged`; other violations are warnings"
    ),
    NOT_SECRET: "a URL with a password; a generated value, whatever its key",
    OPTIONAL: "a forbidden write in a step; a forbidden read that leaves a step undone",
    NEEDS_SERVER: "a difference with only a log line about a connection",
    BY_DESIGN: (
        "a condition's status; a stuck deletion, unless another of your objects names the deleted "
        "object; a single ignored field"
    ),
    OTHER_INPUT: (
        "a difference although direct creation did all its work, and only logged an error"
    ),
    NEVER_REPAIRED: "an object that only a restart repairs",
}
"""For the manual: the most similar observations that each exemption does not excuse."""
