"""Observes what the store members of a simulated cluster apply.

It sends nothing and never waits, so it does not change the run. Watch events are checked
separately, at the clients.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from kube_actors.actor import Actor, ActorError
from kube_actors.simulation.cluster.history import History
from kube_actors.simulation.patching import Patch, inside
from kube_actors.store import GetHash, Hashed


@contextmanager
def observing(history: History, refusing: Callable[[int], bool]) -> Iterator[None]:
    """Tell the history what each member that starts inside the block applies, as it does.

    ``refusing`` says whether a master's member met damage on its disk, so that it may do nothing
    (``damage-refused``).
    """
    member = inside("kube_actors.store.member.member").Member
    begin = member.__init__

    def begin_observed(self: Any, *args: Any) -> None:
        begin(self, *args)
        place = int(self.replica.actor.address.rpartition("/")[2])
        applied, watches = self.replica.applied, self.applier.watches
        history.begins(place, applied.state.keyspace.revision)
        publish = watches.publish

        def publish_observed() -> None:
            keyspace = applied.state.keyspace
            if keyspace.revision != history.told[place]:
                if refusing(place):
                    text = f"store/{place} met damage on its disk, and goes on"
                    history.violations.report("damage-refused", text, object=f"store/{place}")
                _tell(history, place, keyspace)
            publish()

        watches.publish = publish_observed

    patch = Patch()
    patch.setattr(member, "__init__", begin_observed)
    try:
        yield
    finally:
        patch.undo()


def _tell(history: History, place: int, keyspace: Any) -> None:
    """Tell what was applied since the last time; of what a snapshot brought, what it remembers."""
    if history.told[place] + 1 < keyspace.first_change:
        history.forgot(place, keyspace.first_change)
    first, last = history.told[place] + 1, keyspace.revision
    events = [
        e for number in range(first, last + 1) for e in keyspace.changes(number, previous=False)
    ]
    history.tell(place, last, tuple(events))


async def hashes(actor: Actor, members: tuple[int, ...], revision: int) -> dict[int, Hashed | str]:
    """Ask members for their hash at one revision; a member that does not answer says why."""
    found: dict[int, Hashed | str] = {}
    for member in members:
        try:
            found[member] = await actor.call(f"store/{member}", GetHash(revision), timeout_s=5)
        except ActorError as error:
            found[member] = f"{type(error).__name__}: {error}"
    return found
