"""Finds a workload by name or in a file."""

from typing import Final

from kube_actors.checkers.consistency import LEVELS
from kube_actors.consensus import LabError, Node, load_from_file
from kube_actors.workloads.convergent import (
    BroadcastWorkload,
    GCounterWorkload,
    PnCounterWorkload,
    SetWorkload,
    UniqueIdsWorkload,
)
from kube_actors.workloads.linearizable import LockWorkload, RegisterWorkload
from kube_actors.workloads.list_append import ListAppendWorkload
from kube_actors.workloads.log import LogWorkload
from kube_actors.workloads.queue import QueueWorkload
from kube_actors.workloads.workload import Workload

WORKLOADS: Final[dict[str, type[Workload]]] = {
    "register": RegisterWorkload,
    "g-set": SetWorkload,
    "g-counter": GCounterWorkload,
    "pn-counter": PnCounterWorkload,
    "broadcast": BroadcastWorkload,
    "unique-ids": UniqueIdsWorkload,
    "log": LogWorkload,
    "lock": LockWorkload,
    "queue": QueueWorkload,
    "list-append": ListAppendWorkload,
    **{
        name: type("ListAppendWorkload", (ListAppendWorkload,), {"name": name})
        for name in (f"list-append/{level}" for level in LEVELS)
    },
}
"""The built-in workloads by name."""


def find_workload(source: object) -> type[Workload]:
    """Return the workload for a built-in name, ``file.py:Class`` or a class. Raises LabError."""
    workload = source
    if isinstance(source, str):
        workload = WORKLOADS.get(source) or load_class(source)
    if not isinstance(workload, type) or not issubclass(workload, Workload):
        raise LabError(f"the workload {source!r} is not a subclass of kube_actors.lab.Workload")
    for method in ("generate", "check"):
        if getattr(workload, method) is getattr(Workload, method):
            raise LabError(f"the workload {workload.__name__} must define {method}")
    return workload


def load_class(source: str) -> object:
    """Run the file of ``file.py:Class``, and return that class or None. Raises LabError."""
    path, _, name = source.rpartition(":")
    if not path:
        raise LabError(f"unknown workload {source!r}; use file.py:Class or {', '.join(WORKLOADS)}")
    return load_from_file(path, name)


def model_of(workload: type[Workload]) -> str:
    """Return the ``sim check --model`` that reads a workload's history; "" for a user's class."""
    name = next((name for name, builtin in WORKLOADS.items() if builtin is workload), "")
    return "cas-register" if name == "register" else name


def workload_of(node: type[Node], chosen: object = None) -> type[Workload]:
    """Return the chosen workload, or else the protocol's own. Raises LabError."""
    workload = find_workload(chosen or node.workload)
    if node.registers_only and not issubclass(workload, RegisterWorkload):
        raise LabError(
            f"{node.__name__} implements only the register workload; "
            "raft, multi-paxos and viewstamped run every built-in one"
        )
    return workload


def is_register(node: type[Node], chosen: object = None) -> bool:
    """Return True if the clients use registers, as the search and the stepper require."""
    return workload_of(node, chosen) is RegisterWorkload


def require_register(node: type[Node], tool: str) -> None:
    """Raise LabError, which names the tool, if a protocol declares another workload."""
    if not is_register(node):
        name = getattr(node.workload, "__name__", node.workload)
        raise LabError(
            f"{node.__name__} has the workload {name}, but {tool} can only send requests for "
            "registers; test it with `lab run`"
        )
