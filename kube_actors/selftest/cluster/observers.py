"""Observes what the store members of a simulated cluster apply.

It sends nothing and never waits, so it does not change the run. Watch events are checked
separately, at the clients.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partialmethod
from typing import Any

from kube_actors.actor import Actor
from kube_actors.selftest.cluster.history import History
from kube_actors.simulation import Patch, inside


@contextmanager
def observing(history: History, must_be_silent: Callable[[int], bool]) -> Iterator[None]:
    """Record in the history what each member that starts inside the block applies.

    ``must_be_silent`` tests whether a master's member has detected damage on its disk, and so must
    not apply anything (``damage-refused``).
    """

    def init_observed(
        self: Any, original_init: Callable[..., None], actor: Actor, *args: Any
    ) -> None:
        """Initialize a member, and make it record new revisions before it notifies its watchers."""
        original_init(self, actor, *args)
        master = int(actor.address.rpartition("/")[2])
        applied = self.applier.applied
        watches = self.applier.watches
        history.begins(master, applied.state.keyspace.revision)
        publish = watches.publish

        def publish_observed() -> None:
            keyspace = applied.state.keyspace
            if keyspace.revision != history.applied[master]:
                if must_be_silent(master):
                    text = f"store/{master} kept running after it read damaged data from its disk"
                    history.violations.report("damage-refused", text, object=f"store/{master}")
                _record(history, master, keyspace)
            publish()

        watches.publish = publish_observed

    patch = Patch()
    for member in (
        inside("kube_actors.store.member.member").Member,
        inside("kube_actors.store.member.pluggable.member").ProtocolMember,
    ):
        patch.setattr(member, "__init__", partialmethod(init_observed, member.__init__))
    with patch:
        yield


def _record(history: History, master: int, keyspace: Any) -> None:
    """Record the revisions applied since the last call, as far as the keyspace has them."""
    if history.applied[master] + 1 < keyspace.first_change:
        history.on_compacted(master, keyspace.first_change)
    first, last = history.applied[master] + 1, keyspace.revision
    events = [
        event
        for revision in range(first, last + 1)
        for event in keyspace.changes(revision, previous=False)
    ]
    history.record(master, last, tuple(events))
