"""The network between a cluster's nodes: creates namespaces, runs ``ip`` and ``nft`` in them."""

import errno
import os
import socket
import sys
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_network
from pathlib import Path
from socket import AF_INET, AF_INET6

import anyio

from kube_actors.actor.loop import run_in_thread, watch_helper
from kube_actors.api import stacked
from kube_actors.host import HelperProcess, blocking_socket_pair, close_on_fork
from kube_actors.net.namespaces.tools import NoNetwork, find_tools, run_tool
from kube_actors.net.outbound import HOMES, ROUTES

_ANSWER_S_MAX = 120.0
_DIVIDE = ("Message too long", "libnftables")
_BATCH_CHARACTERS = 10_000
"""Unprivileged netlink messages are limited to 208 kB, and a rule grows tenfold when encoded."""


class ClusterNetwork:
    """Creates and owns a cluster's network namespaces, including the router between its nodes.

    Each namespace is identified by a number. The router's is in ``number``, and its IP, where the
    API and DNS listen, is ``address``. ``inside`` is a command prefix that gives the right to enter
    the namespaces. If ``dual_stack`` is true, every address has an IPv6 counterpart.

    The creator must call ``close``. Raises NoNetwork if the host cannot create namespaces.
    """

    def __init__(self, address: str, *, dual_stack: bool = False) -> None:
        self._tools = find_tools()
        self.address, self.dual_stack = address, dual_stack
        self.has_ipv6 = dual_stack or ":" in address
        self._asking, self._making = threading.Lock(), anyio.CapacityLimiter(1)
        self.routes: dict[str, int] = {}
        """The namespace in which connections to each CIDR start."""
        self.keeping_namespaces = anyio.Lock()
        """No pod's namespace is dropped while this is held."""
        self._homes: dict[int, str] = {}
        self._services: tuple[str, Sequence[int]] = ("", ())
        self._silent: set[int] = set()
        self._orders, theirs = blocking_socket_pair(socket.SOCK_SEQPACKET)
        close_on_fork(self._orders)
        self._orders.settimeout(_ANSWER_S_MAX)
        with theirs:
            helper = self._helper = HelperProcess("the process that holds the network namespaces")
            self._holder = helper.start(_script("holder"), stdin=theirs.fileno(), cwd="/", env={})
        watch_helper(helper)
        try:
            rootless, self.number = self._ask("begin"), self.namespace(routes=True)
        except OSError as error:
            self.close()
            raise NoNetwork(f"cannot create network namespaces: {error}") from None
        user = (f"--user=/proc/{self._holder.pid}/ns/user", "--preserve-credentials")
        self.inside = (self._tools["nsenter"], *user) if rootless else ()

    def close(self) -> None:
        """Release all network namespaces by ending the helper process that holds them."""
        while self.routes:
            ROUTES.pop(ip_network(self.routes.popitem()[0]), None)
        while self._homes:
            HOMES.pop(self._homes.popitem()[1], None)
        self._helper.dismiss()
        self._holder.kill()
        self._holder.wait()
        self._helper.close()
        self._orders.close()

    def namespace(self, *, routes: bool = False) -> int:
        """Create an empty network namespace, and return the number that identifies it.

        ``routes`` enables IP forwarding in it. Raises OSError.
        """
        return self._ask(f"new {routes:d} {self.has_ipv6:d}")

    async def namespace_aside(self) -> int:
        """Create a network namespace in a worker thread, and return its number.

        Creating one takes milliseconds, which would stall the event loop when hundreds of pods
        start.
        """
        return await run_in_thread(self.namespace, limiter=self._making)

    def drop(self, number: int) -> None:
        """Release the network namespace with the given number.

        The kernel removes the namespace and its interfaces once no process is left in it. Raises
        OSError.
        """
        HOMES.pop(self._homes.pop(number, ""), None)
        self._ask(f"drop {number}")

    def path(self, number: int) -> str:
        """Return the file through which other processes can enter a namespace."""
        return f"/proc/{self._holder.pid}/fd/{number}"

    def open_channel(self) -> socket.socket:
        """Return a connection through which another process can request sockets. Raises OSError."""
        channel = socket.socket(fileno=self._ask("channel"))
        channel.set_inheritable(False)
        channel.setblocking(True)
        return channel

    def socket(self, number: int, kind: int, family: int = 0, protocol: int = 0) -> socket.socket:
        """Create a non-blocking socket inside the network namespace with the given number.

        The address family defaults to that of the router's address. Raises OSError.
        """
        family = family or socket_family(self.address)
        made = socket.socket(fileno=self._ask(f"socket {number} {family:d} {kind:d} {protocol}"))
        made.set_inheritable(False)
        made.setblocking(False)
        return made

    def route(self, cidr: str, number: int) -> None:
        """Make this process's connections to ``cidr`` start inside the given network namespace."""
        for each in stacked(cidr, self.dual_stack):
            self.routes[each] = number
            ROUTES[ip_network(each)] = partial(self.socket, number, family=socket_family(each))

    def route_services(self, cidr: str, numbers: Sequence[int]) -> None:
        """Make connections to ``cidr`` start in the first of these nodes that has power.

        A dead node's rules do not follow the endpoints any more.
        """
        self._services = (cidr, numbers)
        self.route(cidr, min(numbers, key=self._silent.__contains__))

    def note_silence(self, number: int, is_silent: bool) -> None:
        """Record whether the node with the network namespace ``number`` has lost its power."""
        (self._silent.add if is_silent else self._silent.discard)(number)
        if self._services[1] and self.routes:
            self.route_services(*self._services)

    def house(self, address: str, number: int) -> None:
        """Record that the pod or node with this IP lives in the network namespace ``number``.

        This process can then connect to ports that the pod or node has bound only to localhost.
        """
        self._homes[number] = address
        HOMES[address] = partial(self.socket, number, socket.SOCK_STREAM)

    async def run(self, number: int, command: str, lines: Iterable[str] = ()) -> str:
        """Run a command such as ``ip`` or ``nft`` in a network namespace, and return its output.

        ``number`` identifies the namespace, and ``lines`` go to the command's stdin. The command
        runs to completion even if the caller is cancelled. Raises OSError.
        """
        tool, *arguments = command.split()
        return await run_tool(tool, (*self.enter(number), self._tools[tool], *arguments), lines)

    async def nft(self, number: int, commands: Iterable[str]) -> None:
        """Run nftables commands in the network namespace with the given number.

        They form one transaction if possible. Without root, a transaction's size is limited, and a
        larger one is split. The lines of one command stay together, unless they alone exceed the
        limit.
        """
        commands = list(commands)
        long = bool(self.inside) and sum(map(len, commands)) > _BATCH_CHARACTERS
        if long:
            try:
                await run_tool("nft", (*self.enter(number), *_script("transaction")), commands)
                return
            except OSError as error:
                if not any(each in str(error) for each in _DIVIDE):
                    raise
        for batch in batched(commands, _BATCH_CHARACTERS) if long else (commands,):
            await self.run(number, "nft -f -", batch)

    def enter(self, number: int) -> tuple[str, ...]:
        """Return the words before a command that run it in a network namespace."""
        return (*(self.inside or (self._tools["nsenter"],)), f"--net={self.path(number)}")

    def _ask(self, order: str) -> int:
        with self._asking:
            self._orders.send(order.encode())
            answer, descriptors, flags, _ = socket.recv_fds(self._orders, 1024, 1)
        if flags & socket.MSG_CTRUNC:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        if not answer.isdigit():
            raise OSError(
                answer.decode() or "the process that holds the network namespaces has exited"
            )
        return descriptors[0] if descriptors else int(answer)


def _script(name: str) -> list[str]:
    return [sys.executable, "-I", "-S", str(Path(__file__).with_stem(name))]


def batched(commands: Iterable[str], characters: int) -> Iterator[list[str]]:
    """Split nft commands into batches whose total length is at most ``characters``.

    A longer command is split into lines, and a longer line becomes a batch of its own.
    """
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
    """Return the nft commands that create or replace a table.

    ``name`` is the address family and the table's name, such as ``inet faults``. ``chains`` maps
    each chain's name to its lines: first its hook, then its rules.
    """
    lines = {chain: iter(each) for chain, each in chains.items()}
    return [
        *(f"{verb} table {name}" for verb in ("add", "delete", "add")),
        *(f"add {each}" for each in sets),
        *(f"add chain {name} {chain} {{ {next(each)}; }}" for chain, each in lines.items()),
        *(f"add rule {name} {chain} {rule}" for chain, each in lines.items() for rule in each),
    ]


def family_of(address: str) -> str:
    """Return the nftables family, ``ip`` or ``ip6``, of an IP address or CIDR."""
    return "ip6" if ":" in address else "ip"


def socket_family(address: str) -> int:
    """Return ``AF_INET`` or ``AF_INET6`` for an IP address or CIDR."""
    return AF_INET6 if ":" in address else AF_INET
