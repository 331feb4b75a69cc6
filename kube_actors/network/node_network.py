"""What lies between the nodes of one cluster, and the means to build in it: ``ip`` and ``nft``."""

import errno
import math
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from socket import AF_INET, AF_INET6

import anyio

from kube_actors.api import stacked
from kube_actors.host import close_on_fork
from kube_actors.network.routes import HOMES, ROUTES
from kube_actors.network.tools import NoNetwork, find_tools, run_tool

_ANSWER_S_MAX = 120.0
_DIVIDE = ("Message too long", "libnftables")
_BATCH_CHARACTERS = 10_000
"""Anybody may send the kernel 208 kB at once, and a rule grows tenfold on its way."""


class Fabric:
    """Namespaces are known by numbers; its own is ``number``, and has ``address``.

    ``inside`` is the command that runs another with the right to enter them. Whoever makes it
    closes it. With ``dual_stack`` every address has its twin. Raises NoNetwork.
    """

    def __init__(self, address: str, *, dual_stack: bool = False) -> None:
        self._tools = find_tools()
        self.address, self.dual_stack = address, dual_stack
        self.has_ipv6 = dual_stack or ":" in address
        self._asking, self._making = threading.Lock(), anyio.CapacityLimiter(1)
        self._routed: list[IPv4Network | IPv6Network] = []
        self._homes: dict[int, str] = {}
        self._orders, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        close_on_fork(self._orders)
        self._orders.settimeout(_ANSWER_S_MAX)
        with theirs:
            self._holder = subprocess.Popen(
                _script("holder"),
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                cwd="/",
                env={},
                start_new_session=True,
            )
        try:
            rootless, self.number = self._ask("begin"), self.namespace(routes=True)
        except OSError as error:
            self.close()
            raise NoNetwork(f"the kernel gives no network namespaces: {error}") from None
        user = (f"--user=/proc/{self._holder.pid}/ns/user", "--preserve-credentials")
        self.inside = (self._tools["nsenter"], *user) if rootless else ()

    def close(self) -> None:
        """Let go of all namespaces."""
        while self._routed:
            ROUTES.pop(self._routed.pop(), None)
        while self._homes:
            HOMES.pop(self._homes.popitem()[1], None)
        self._holder.kill()
        self._holder.wait()
        self._orders.close()

    def namespace(self, *, routes: bool = False) -> int:
        """Make an empty one. Raises OSError."""
        return self._ask(f"new {routes:d} {self.has_ipv6:d}")

    async def namespace_aside(self) -> int:
        """Make an empty one, off the loop: it takes milliseconds, and pods come by the hundred."""
        return await anyio.to_thread.run_sync(self.namespace, limiter=self._making)

    def drop(self, number: int) -> None:
        """Let it end with its last process, and its links with it. Raises OSError."""
        HOMES.pop(self._homes.pop(number, ""), None)
        self._ask(f"drop {number}")

    def path(self, number: int) -> str:
        """Say by which file others enter it."""
        return f"/proc/{self._holder.pid}/fd/{number}"

    def socket(self, number: int, kind: int, family: int = 0, protocol: int = 0) -> socket.socket:
        """Make one in there, of our own family by default; it does not block. Raises OSError."""
        family = family or socket_family(self.address)
        made = socket.socket(fileno=self._ask(f"socket {number} {family:d} {kind:d} {protocol}"))
        made.set_inheritable(False)
        made.setblocking(False)
        return made

    def route(self, cidr: str, number: int) -> None:
        """Have this process reach these addresses from that namespace."""
        for each in stacked(cidr, self.dual_stack):
            self._routed.append(ip_network(each))
            ROUTES[self._routed[-1]] = partial(self.socket, number, family=socket_family(each))

    def house(self, address: str, number: int) -> None:
        """Have this process find the loopback of who has that address in that namespace."""
        self._homes[number] = address
        HOMES[address] = partial(self.socket, number, socket.SOCK_STREAM)

    async def run(self, number: int, command: str, lines: Iterable[str] = ()) -> str:
        """Run a tool in there, to its end even if cancelled; give its output. Raises OSError."""
        tool, *arguments = command.split()
        return await run_tool(tool, (*self._enter(number), self._tools[tool], *arguments), lines)

    async def disturb(self, losses: Mapping[tuple[str, str], float]) -> None:
        """Lose so much of what goes from one node's ``link`` to another's, and nothing else."""
        rules = (
            f"iifname {one} oifname {other} "
            f"numgen random mod 1000 <= {math.ceil(loss * 1000) - 1} drop"
            for (one, other), loss in losses.items()
        )
        hook = "type filter hook forward priority 0"
        await self.nft(self.number, table("inet faults", {"links": (hook, *rules)}))

    async def nft(self, number: int, commands: Iterable[str]) -> None:
        """Change nftables in there, in one transaction; without root in several, if it must be.

        The lines of one command stay together, unless they are too many by themselves.
        """
        commands = list(commands)
        long = bool(self.inside) and sum(map(len, commands)) > _BATCH_CHARACTERS
        if long:
            try:
                await run_tool("nft", (*self._enter(number), *_script("transaction")), commands)
                return
            except OSError as error:
                if not any(each in str(error) for each in _DIVIDE):
                    raise
        for batch in batched(commands, _BATCH_CHARACTERS) if long else (commands,):
            await self.run(number, "nft -f -", batch)

    def _enter(self, number: int) -> tuple[str, ...]:
        return (*(self.inside or (self._tools["nsenter"],)), f"--net={self.path(number)}")

    def _ask(self, order: str) -> int:
        with self._asking:
            self._orders.send(order.encode())
            answer, descriptors, flags, _ = socket.recv_fds(self._orders, 1024, 1)
        if flags & socket.MSG_CTRUNC:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        if not answer.isdigit():
            raise OSError(answer.decode() or "the process that held the pods' network has ended")
        return descriptors[0] if descriptors else int(answer)


def _script(name: str) -> list[str]:
    return [sys.executable, "-I", "-S", str(Path(__file__).with_name(f"{name}.py"))]


def batched(commands: Iterable[str], characters: int) -> Iterator[list[str]]:
    """Divide commands into batches of at most so many characters, or of a single line."""
    batch: list[str] = []
    size = 0
    for command in commands:
        for part in command.splitlines() if len(command) > characters else (command,):
            if batch and size + len(part) > characters:
                yield batch
                batch, size = [], 0
            batch.append(part)
            size += len(part)
    yield batch


def table(name: str, chains: Mapping[str, Iterable[str]], *sets: str) -> list[str]:
    """Return the commands that put a table of nftables in the place of any of that name.

    ``name`` begins with its family. The first line of a chain says where it hangs, the others are
    its rules.
    """
    lines = {chain: iter(each) for chain, each in chains.items()}
    return [
        *(f"{verb} table {name}" for verb in ("add", "delete", "add")),
        *(f"add {each}" for each in sets),
        *(f"add chain {name} {chain} {{ {next(each)}; }}" for chain, each in lines.items()),
        *(f"add rule {name} {chain} {rule}" for chain, each in lines.items() for rule in each),
    ]


def family_of(address: str) -> str:
    """Return what nftables calls the family of an address or a block."""
    return "ip6" if ":" in address else "ip"


def socket_family(address: str) -> int:
    """Return what sockets call it."""
    return AF_INET6 if ":" in address else AF_INET
