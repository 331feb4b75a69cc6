"""Small changes of correct protocols, made by machine: mutation testing for the lab's searches.

No person chooses a change, so some are harmless. One counts as a bug once a search shows it.
"""

from collections.abc import Callable
from functools import cache
from random import Random

from benchmarks.lab.generated.comparisons import changed_comparisons
from benchmarks.lab.generated.durability import changed_durability
from benchmarks.lab.planted.caspaxos import CasPaxos
from kube_actors.lab import Node, load_protocol

PROTOCOLS = ("abd", "caspaxos", "epaxos", "multi-paxos", "raft", "viewstamped")
_RAFT_MODULES = (
    *("log", "quorum", "progress", "handover"),
    *("rules.election", "rules.following", "rules.replication", "rules.terms"),
)


@cache  # A search may run its file again, when a module has been patched already.
def changes(protocol: str) -> dict[str, Callable[[], type[Node]]]:
    """Name each change of a protocol, in a seeded order, with a function that makes it.

    That function may patch the protocol's modules, so each change needs a process of its own.
    """
    node = CasPaxos if protocol == "caspaxos" else load_protocol(protocol).node
    modules = [node.__module__]
    if protocol == "raft":
        modules = [f"kube_actors.raft.{module}" for module in _RAFT_MODULES]
    found = changed_durability(node) | changed_comparisons(node, modules)
    return {name: found[name] for name in sorted(found, key=lambda name: Random(name).random())}
