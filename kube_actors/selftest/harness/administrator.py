"""An impatient administrator, who calls the users' own entry points and takes no precautions.

Commands overlap, repeat and meet faults. There is no lock and no fault budget here, because the
store itself must refuse what is unsafe. A command may fail, but it must end.

Besides the other invariants, which include that no acknowledged write is lost, these scenarios
check the following:

- ``commands-end``: Every command succeeds or fails within 90 s.
- ``store-heals``: After the faults, every member has caught up, or was removed and has exited. A
  last snapshot succeeds.
- ``snapshot-restores``: A new store that starts from a snapshot serves every write acknowledged
  before the command. If the snapshot says that it may be behind, the new store must serve the
  writes up to the snapshot's revision.

The simulator never withholds an administrator's command. It does withhold faults that destroy data:
``store-admin`` withholds them while a removal or rebuild is being requested, and ``cluster-admin``
generates none. A member that is added to a simulated cluster never starts.

The commands go through the handler of ``kube-actors store`` (``api: cli``), the store client behind
the etcd API (``etcd``), or ``Cluster.rebuild_store`` and ``Cluster.snapshot`` (``python``).
"""

from collections.abc import AsyncIterator, Callable, Collection, Mapping
from typing import Any, Final, Protocol

import anyio
from anyio.abc import TaskGroup

from kube_actors._base.invariants import Violations
from kube_actors.actor import Actor, ActorError, ActorSystem
from kube_actors.faults import Administer
from kube_actors.selftest.harness.backups import Backup
from kube_actors.selftest.harness.network_log import LoggedNetwork
from kube_actors.store import AlarmKind, MajorityClient, StoreClient, member_address

COMMAND_S: Final = 90.0
"""The time within which every command must end, whatever the faults."""
POLL_S: Final = 0.25

ADMINISTRATION_INVARIANTS: Final = {
    "commands-end": "Every command of an administrator succeeds or fails in bounded time.",
    "snapshot-restores": (
        "A restored snapshot serves every write that was acknowledged before it was requested, or"
        " those up to its revision if it says that it may be behind."
    ),
}

Response = dict[str, Any] | AsyncIterator[bytes]


class AdministeredStore(Protocol):
    """The entry points of a simulation's store.

    A place is the number in a member's address, which stays when a rebuild changes its ID.
    """

    def member_ids(self) -> Mapping[int, int]:
        """Return the ID of the member that last ran in each place."""

    async def answer(self, actor: Actor, verb: str, body: object) -> Response:
        """Send a request to the handler that serves ``kube-actors store``."""

    async def rebuild(self, actor: Actor, place: int) -> None:
        """Rebuild a member as a Python program does."""

    async def snapshot(self, actor: Actor) -> bytes:
        """Save a snapshot as a Python program does."""

    async def start_member(self, member: int) -> None:
        """Start a member that was just added, if there is a machine for it."""


class Administrator:
    """Runs ``administer`` faults in the background.

    ``acknowledged`` returns the newest revision that a client has been given.

    Attributes:
        backups: The snapshots that were saved.
        removed: The places whose members have left the group, as of ``membership_problems``.
        running: The commands that have not ended.
    """

    def __init__(
        self,
        store: AdministeredStore,
        system: ActorSystem,
        tasks: TaskGroup,
        network: LoggedNetwork,
        violations: Violations,
        acknowledged: Callable[[], int],
    ) -> None:
        self.backups: list[Backup] = []
        self.removed: Collection[int] = ()
        self.running: list[Administer] = []
        self._store = store
        self._system = system
        self._tasks = tasks
        self._network = network
        self._violations = violations
        self._acknowledged = acknowledged
        self._count = 0

    def begin(self, command: Administer, place: int) -> None:
        """Start a command on the member in a place."""
        self._count += 1
        self.running.append(command)
        self._tasks.start_soon(self._run, command, place, f"client/admin-{self._count}")

    async def wait(self) -> None:
        """Wait until every command has ended."""
        while self.running:  # noqa: ASYNC110
            await anyio.sleep(POLL_S)

    async def membership_problems(self, actor: Actor) -> list[tuple[str, str]]:
        """Update ``removed``, and describe the members that have left the group but still run."""
        if not self._count:
            return []
        addresses = [member_address(place) for place in self._store.member_ids()]
        try:
            listed = {member.id for member in await MajorityClient(actor, addresses).members()}
        except ActorError as error:
            return [("store-heals", f"the members cannot be listed: {error}")]
        self.removed = [
            place for place, id_ in self._store.member_ids().items() if id_ not in listed
        ]
        return [
            ("store-heals", f"{address} is not a member, and has neither rejoined nor exited")
            for address in map(member_address, self.removed)
            if address in self._system.ports
        ]

    async def save_last_snapshot(self, actor: Actor) -> None:
        """Save a snapshot of the healed store, which must hold every acknowledged write."""
        if not self._count:
            return
        command = Administer("store/*", "snapshot")
        if error := await self._attempt(actor, command, 1):
            self._violations.report("store-heals", f"a snapshot failed after the faults: {error}")
        elif self.backups[-1].may_be_behind:
            self._violations.report("store-heals", "a snapshot after the faults may be behind")
        await anyio.sleep(POLL_S)  # The history must reach the snapshot's revision.

    async def _run(self, command: Administer, place: int, name: str) -> None:
        async with self._system.client(name) as actor:
            error = await self._attempt(actor, command, place)
        self.running.remove(command)
        if (recording := self._network.recording) is not None:
            text = f"{command}: {error or 'done'}"
            recording.event(self._network.steps, anyio.current_time(), "faults", "note", text)

    async def _attempt(self, actor: Actor, command: Administer, place: int) -> str:
        """Run a command and keep its snapshot, if any; return its error, or an empty string."""
        origin = f"`{command}` at {anyio.current_time():.3f} s"
        acknowledged = self._acknowledged()
        with anyio.move_on_after(COMMAND_S):
            try:
                data = await self._call(actor, command, place)
            except (ActorError, ValueError) as error:
                return f"{type(error).__name__}: {error}"
            if data is not None:
                self.backups.append(Backup(origin, data, acknowledged))
            return ""
        self._violations.report("commands-end", f"{origin} has not ended after {COMMAND_S:g} s")
        return "it did not end"

    async def _call(self, actor: Actor, command: Administer, place: int) -> bytes | None:
        """Call a command's entry point; return the snapshot if it saves one."""
        member = self._store.member_ids().get(place, place)
        if command.api == "python":
            if command.verb == "snapshot":
                return await self._store.snapshot(actor)
            await self._store.rebuild(actor, place)
            return None
        if command.api == "etcd":
            client = StoreClient(actor, [member_address(command.endpoint)])
            return await self._call_member(client, command.verb, place, member)
        response = await self._store.answer(actor, command.verb, _body(command.verb, place, member))
        if not isinstance(response, dict):
            return b"".join([bytes(part) async for part in response])
        if command.verb == "add":
            await self._store.start_member(response["members"][0]["id"])
        return None

    async def _call_member(
        self, client: StoreClient, verb: str, place: int, member: int
    ) -> bytes | None:
        """Make the call that the etcd API makes for a verb."""
        match verb:
            case "add":
                await self._store.start_member((await client.add_member(peer_urls=_urls(place))).id)
            case "remove":
                await client.remove_member(member)
            case "promote":
                await client.promote_member(member)
            case "update":
                await client.update_member(member, peer_urls=_urls(place))
            case "move-leader":
                await client.move_leader(member)
            case "defrag":
                await client.defragment()
            case "disarm":
                await client.disarm_alarm(0, AlarmKind.NOSPACE)
            case "snapshot":
                async with client.snapshot() as parts:
                    return b"".join([bytes(part.data) async for part in parts])
        return None


def _urls(place: int) -> tuple[str, ...]:
    return (f"https://master-{place}.invalid:2380",)


def _body(verb: str, place: int, member: int) -> dict[str, object]:
    """Return the request that ``kube-actors store`` sends for a verb."""
    match verb:
        case "add":
            return {"name": f"name-{place}"}
        case "update":
            return {"member": member, "name": f"name-{place}"}
        case "remove" | "promote" | "move-leader":
            return {"member": member}
        case "rebuild":
            return {"master": place}
    return {}
