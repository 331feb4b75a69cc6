"""What the store owes its users, judged from what they were told and from the history alone.

No judge looks into a member. What is not decided yet is judged later, when the history has it.
"""

from kube_actors.simulation.store.judges.answers import Answers
from kube_actors.simulation.store.judges.fates import Fates
from kube_actors.simulation.store.judges.files import SEGMENT_BYTES, differs_in_files
from kube_actors.simulation.store.judges.leases import LEASES, Held, LeaseJudge
from kube_actors.simulation.store.judges.watching import WatchJudge

__all__ = [
    "Answers",
    "Fates",
    "Held",
    "LEASES",
    "LeaseJudge",
    "SEGMENT_BYTES",
    "WatchJudge",
    "differs_in_files",
]
