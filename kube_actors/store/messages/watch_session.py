"""Messages of a watch session, which multiplexes watches on one stream like etcd's Watch RPC.

An actor opens ``WatchSession`` on one member with ``actor.stream``, then calls that member with the
same session number to open and cancel watches. Each watch's items arrive on the stream in order:
CREATED, then EVENTS, and finally CANCELED, after which its ID can be reused.
"""

from enum import StrEnum

from kube_actors.actor import ActorError, message
from kube_actors.store.messages.keys import Event, Watch

SESSION_WATCH = -1
"""The ``watch_id`` of items that concern the whole session."""


class SessionKind(StrEnum):
    """The kind of a notification on a multiplexed watch stream (see ``SessionItem``)."""

    CREATED = "created"
    EVENTS = "events"
    PROGRESS = "progress"
    CANCELED = "canceled"


@message("store.watch_session")
class WatchSession:
    """Open a watch session. The opening actor must not already use the number ``session``.

    The first item, a PROGRESS for watch -1, confirms that the session is open. If the member goes
    away, the stream and all its watches end with an error. The stream carries ``SessionItem`` and
    ``SharedItem``; ``open_session`` expands the latter into the former.
    """

    session: int


@message("store.session_item")
class SessionItem:
    """A notification for one watch of a session.

    - CREATED: the watch is established. ``revision`` is the member's, as in etcd's header, and
      ``fragment`` repeats that flag of the ``SessionOpen`` request.
    - EVENTS: ``events`` of whole revisions, in order. An item without ``fragment`` completes
      delivery up to ``revision``. With ``fragment``, the watch's next EVENTS item continues the
      batch, possibly within one revision.
    - PROGRESS: everything up to ``revision`` was delivered; to all watches if ``watch_id`` is -1.
    - CANCELED: the watch has ended. If ``compact_revision`` is above 0, undelivered events were
      compacted: list again. ``text`` is the reason, empty if the client cancelled.
    """

    watch_id: int
    kind: SessionKind
    revision: int
    events: tuple[Event, ...] = ()
    fragment: bool = False
    compact_revision: int = 0
    text: str = ""


@message("store.shared_item")
class SharedItem:
    """A watch notification (events or progress) for several watches that share one stream.

    Identical watches of one session see the same events, so these are sent only once.
    ``item.watch_id`` is the first of ``watch_ids``.
    """

    watch_ids: tuple[int, ...]
    item: SessionItem

    def items(self) -> list[SessionItem]:
        """Expand this shared notification into one per watch, without copying the events."""
        item = self.item
        kind, revision, events, fragment = item.kind, item.revision, item.events, item.fragment
        return [
            SessionItem(watch_id, kind, revision, events, fragment) for watch_id in self.watch_ids
        ]


@message("store.session_open")
class SessionOpen:
    """Open one watch within a watch session. Sent as a call; the response is ``SessionOpened``.

    With ``watch_id`` 0 or -1 the member chooses the ID, counting up from 0 and skipping those in
    use. Large batches are always fragmented; ``fragment`` only tells the session's reader whether
    the watch's client wants fragments. A compacted start revision is not an error here: the watch
    is CREATED and then CANCELED.

    Raises SessionNotFound; InvalidRequest if the ID is in use or the watch is invalid; Overloaded
    if the member has too many watches.
    """

    session: int
    watch_id: int
    watch: Watch
    fragment: bool = False


@message("store.session_opened")
class SessionOpened:
    """The response to a request that opens or cancels a watch on a multiplexed watch stream.

    ``watch_id`` is the ID of that watch, or -1 in response to a progress request.
    """

    watch_id: int


@message("store.session_cancel")
class SessionCancel:
    """A request to cancel one watch on a multiplexed watch stream.

    The response is ``SessionOpened`` with the watch's ID. A CANCELED item then arrives on the
    stream.

    Raises SessionNotFound, or InvalidRequest if the session has no such watch.
    """

    session: int
    watch_id: int


@message("store.session_progress")
class SessionProgress:
    """A request for a progress notification that covers all watches on a multiplexed stream.

    A PROGRESS item for watch -1 is sent once all watches are synced to one revision. That revision
    is at least the member's at the time of the request. ``SessionOpened`` with -1 is returned at
    once, and outstanding requests are coalesced. Raises SessionNotFound.
    """

    session: int


@message("store.session_not_found")
class SessionNotFound(ActorError):
    """This member has no such session of the caller: it ended, or the member was restarted."""

    session: int
