"""The only reasons for which an observation of a run does not count as a finding.

A verdict lists the exemptions that it used. Each exemption is tested together with the most similar
real bug, in ``tests/operators/test_exemptions.py``.
"""

from typing import Final

from kube_actors.campaign import Exemption

ISSUED: Final = Exemption(
    "issued", "The value or name came from the clock or the cluster, or is generated anew."
)
VARIES: Final = Exemption(
    "varies",
    "The difference also occurs without faults: in another schedule, on a timer, or later.",
)
REPORTED: Final = Exemption(
    "reported", "The field is in a finding or warning, or ends as it does after direct creation."
)
HISTORY: Final = Exemption(
    "history",
    "The field is a history, which differs in its older entries or their order or number.",
)
BOOKKEEPING: Final = Exemption(
    "bookkeeping", "The field is kopf's or kubectl's record of how the object was handled."
)
LAPSED: Final = Exemption(
    "lapsed-condition",
    "The other run lacks a status field that was reset, or a False condition of the cluster.",
)
IGNORED: Final = Exemption(
    "ignored",
    "The field matches a pattern of --ignore, or is a real container's restart count or "
    "last state.",
)
OPAQUE_FILE: Final = Exemption(
    "opaque-file", "The file is a log, a scratch file, binary or large, so its bytes say little."
)
OUTLIVES: Final = Exemption(
    "outlives", "Such an object remains after the user's objects without faults too."
)
RESTARTED: Final = Exemption(
    "restarted", "The operator exited, too seldom for a crash loop, and was restarted."
)
SLOW: Final = Exemption("slow", "The violation was gone when the run was repeated with more time.")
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
    "The field is fixed at creation, the operator ignores most updates, or the object is in use.",
)
OTHER_INPUT: Final = Exemption(
    "other-input",
    "The spec cannot be satisfied, or update and direct creation ended with different specs.",
)
NEVER_REPAIRED: Final = Exemption(
    "never-repaired", "The operator's object was deleted or edited, and no restart repairs it."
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
