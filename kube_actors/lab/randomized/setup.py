"""``Setup``: the nodes, network, disks and clients of a simulated run."""

from collections.abc import Callable
from random import Random
from typing import Final

from attrs import frozen

from kube_actors.consensus import LabError
from kube_actors.serialization import checked_as

ROUTES: Final = ("random", "nearest", "leader")
NODES_MAX: Final = 64


def _long_tailed(random: Random, *_: int) -> float:
    """Draw a latency that is far longer in 1 of 10 cases, since late messages reveal bugs."""
    return random.uniform(0.001, 0.1 if random.random() < 0.1 else 0.01)


@checked_as(LabError)
@frozen
class Setup:
    """All settings of a run except its protocol, seed and faults. The defaults suit finding bugs.

    Attributes:
        nodes: The number of nodes, which have the IDs 1, 2 and so on.
        clients: The number of clients, 0 or more. In a closed loop each client has one open
            request.
        duration_s: The simulated time.
        link_s: Draws the latency of a message from one node to another.
        disk_s: Draws the time of one sync on a node. Writes that arrive meanwhile share the next
            sync.
        client_link_s: Draws the one-way latency between a client and a node.
        think_s: Draws a client's pause between requests.
        cpu_s: The time for which a message or a request occupies the node that receives it.
        ordered: Each link keeps its messages in order, as TCP does.
        keys: The number of keys, each a register that clients read and write.
        reads: The share of reads among the requests.
        cas: The share of compare-and-set, if the protocol has it. The rest are writes.
        timeout_s: How long a client waits for a reply.
        route: The running node that a client asks: ``random``, ``nearest`` or ``leader``.
        regions: The region of each node, for selectors such as ``node[region=eu]``; or empty.
        check: Check agreement, linearizability and the protocol's invariants.
        workload: A name, ``file.py:Class`` or a ``Workload`` class; the protocol's own by default.
        rate_per_s: Above 0, the load is open-loop: requests arrive at this rate in a Poisson
            process, each at a random client, whatever the replies do. ``think_s`` is then unused.
        accepted: The ids of findings that are no violation. A run goes on past them if it can.

    Raises:
        LabError: A value is out of range.
    """

    nodes: int = 3
    clients: int = 3
    duration_s: float = 6.0
    link_s: Callable[[Random, int, int], float] = _long_tailed
    disk_s: Callable[[Random, int], float] = lambda random, _: random.uniform(0.001, 0.005)
    client_link_s: Callable[[Random, int, int], float] = lambda *_: 0.0
    think_s: Callable[[Random], float] = lambda random: random.uniform(0.001, 0.03)
    cpu_s: float = 0.0
    ordered: bool = False
    keys: int = 1
    reads: float = 0.55
    cas: float = 0.15
    timeout_s: float = 0.3
    route: str = "random"
    regions: tuple[str, ...] = ()
    check: bool = True
    workload: str | type | None = None
    rate_per_s: float = 0.0
    accepted: frozenset[str] = frozenset()

    def __attrs_post_init__(self) -> None:
        ranges = {
            "nodes": (1, NODES_MAX),
            "clients": (0, 10_000),
            "duration_s": (0.001, 1_000_000),
            "cpu_s": (0, 1000),
            "keys": (1, 1_000_000),
            "reads": (0, 1),
            "cas": (0, 1),
            "timeout_s": (0.001, 1_000_000),
            "rate_per_s": (0, 100_000),
        }
        for name, (least, most) in ranges.items():
            value = getattr(self, name)
            if not least <= value <= most:
                raise LabError(f"{name} must be from {least:,} to {most:,}, not {value}")
        if self.route not in ROUTES:
            raise LabError(f"route must be one of {', '.join(ROUTES)}, not {self.route!r}")
        if len(self.regions) not in (0, self.nodes):
            raise LabError(f"there are {self.nodes} nodes, but {len(self.regions)} regions")

    @property
    def ids(self) -> tuple[int, ...]:
        """The IDs of the nodes."""
        return tuple(range(1, self.nodes + 1))
