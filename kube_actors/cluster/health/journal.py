"""Log changes of members, quorum, alarms and nodes to the event log.

All API servers of a process report nodes to one journal, which logs each change once.
"""

import logging
from collections.abc import Mapping
from math import inf

from kube_actors.actor import log_event
from kube_actors.api import has_condition
from kube_actors.apiserver import Server
from kube_actors.apiserver.cache import Change, Entry
from kube_actors.store.messages import MemberStatus

_log = logging.getLogger(__name__)
ELECTION_S = 3.0
"""If a responsive majority accepts no writes for this long, it is more than an election."""


class HealthLogger:
    """Logs changes in the health of store members and nodes, but not their initial state."""

    def __init__(self) -> None:
        self._answers: dict[int, bool] = {}
        self._isolated_s: dict[int, float] = {}
        self._writable = False
        self._halted_s: float | None = None
        self._alarms: frozenset[tuple[str, int]] = frozenset()
        self._nodes: dict[str, tuple[int, bool]] = {}

    def members(self, known: Mapping[int, MemberStatus | None], now_s: float) -> None:
        """Log changes in the members' statuses; None stands for an unresponsive member."""
        for number, status in known.items():
            answers = status is not None
            before = self._answers.get(number)
            if before is not None and before != answers:
                event, level = _ANSWERS[answers]
                log_event(_log, level, f"store/{number}", event)
            if before is not None or answers:
                self._answers[number] = answers
        statuses = [status for status in known.values() if status is not None]
        self._log_quorum(statuses, len(known), now_s)
        if any(not status.read_only for status in statuses):
            self._log_isolation(known, now_s)
        if statuses:
            self._log_alarms(max(statuses, key=lambda status: status.applied_index))

    def _log_isolation(self, known: Mapping[int, MemberStatus | None], now_s: float) -> None:
        """Log the members that stay read-only for longer than an election while others write."""
        for number, status in known.items():
            if status is not None and status.read_only:
                if now_s - self._isolated_s.setdefault(number, now_s) >= ELECTION_S:
                    self._isolated_s[number] = inf
                    log_event(_log, logging.WARNING, f"store/{number}", "member-isolated")
            elif self._isolated_s.pop(number, None) == inf and status is not None:
                log_event(_log, logging.INFO, f"store/{number}", "member-back")

    def _log_quorum(self, statuses: list[MemberStatus], members: int, now_s: float) -> None:
        most_answering = max((status.answering for status in statuses), default=0)
        counts = {"answering": min(len(statuses), most_answering), "members": members}
        if any(not status.read_only for status in statuses):
            if not self._writable and self._halted_s is not None:
                log_event(_log, logging.INFO, "store", "writable-again", **counts)
            self._writable, self._halted_s = True, None
        elif self._writable:
            since_s = self._halted_s = now_s if self._halted_s is None else self._halted_s
            if counts["answering"] <= members // 2 or now_s - since_s >= ELECTION_S:
                self._writable = False
                log_event(_log, logging.ERROR, "store", "read-only", **counts)

    def _log_alarms(self, status: MemberStatus) -> None:
        alarms = frozenset((str(alarm.kind), alarm.member) for alarm in status.alarms)
        for kind, member in sorted(alarms - self._alarms):
            log_event(_log, logging.ERROR, f"store/{member}", "alarm-raised", alarm=kind)
        for kind, member in sorted(self._alarms - alarms):
            log_event(_log, logging.INFO, f"store/{member}", "alarm-disarmed", alarm=kind)
        self._alarms = alarms

    def follow(self, server: Server) -> None:
        """Subscribe to node changes from an API server that starts serving."""
        nodes = server.cache.resource("", "nodes")
        for entry in nodes.entries():
            self._nodes.setdefault(entry.name, (entry.revision, _is_ready(entry)))
        nodes.follow(self)

    def changed(self, change: Change) -> None:
        """Log a node change, unless another API server already reported it or a later one."""
        name = change.subject.name
        revision, ready = self._nodes.get(name, (0, None))
        if change.revision <= revision:
            return
        if change.after is None:
            self._nodes[name] = (change.revision, False)
            log_event(_log, logging.INFO, f"node/{name}", "node-removed")
            return
        now = _is_ready(change.after)
        self._nodes[name] = (change.revision, now)
        if now != bool(ready):
            event, level = _READY[now]
            log_event(_log, level, f"node/{name}", event)

    def reset(self) -> None:
        """Ignore a reset of the node cache; the next change reports whatever was missed."""


_ANSWERS = {True: ("member-back", logging.INFO), False: ("member-lost", logging.WARNING)}
_READY = {True: ("node-ready", logging.INFO), False: ("node-lost", logging.WARNING)}


def _is_ready(node: Entry) -> bool:
    return has_condition(node.decode(), "Ready")
