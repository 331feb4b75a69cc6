"""Replicated alarms and the requests that each one blocks (etcd's apply-time rules).

NOSPACE rejects puts and lease grants; reads, deletions, compactions and revocations continue.
CORRUPT rejects every data change, because it is unknown which member is right. The check runs at
apply time, so its result is the same on every member.
"""

from collections.abc import Iterable

from kube_actors.store.messages import (
    AccessChange,
    ActivateAlarm,
    Alarm,
    AlarmKind,
    Alarms,
    Corrupt,
    DisarmAlarm,
    LeaseGrant,
    MemberStarted,
    MemberStartedBefore,
    NoSpace,
    Put,
    Txn,
    UpdateMember,
)


def grows(request: object) -> bool:
    """Check whether a request may make the store larger."""
    if isinstance(request, Txn):
        return any(
            isinstance(operation, Put) or (isinstance(operation, Txn) and grows(operation))
            for operations in (request.success, request.failure)
            for operation in operations
        )
    return isinstance(request, LeaseGrant)


_ALWAYS_ALLOWED = (
    ActivateAlarm | DisarmAlarm | UpdateMember | MemberStarted | MemberStartedBefore | AccessChange
)


class RaisedAlarms:
    """The store's active alarms (NOSPACE and CORRUPT), keyed by member and alarm kind."""

    def __init__(self, alarms: Iterable[Alarm] = ()) -> None:
        self._alarms = {(alarm.member, alarm.kind): alarm for alarm in alarms}

    def all(self) -> tuple[Alarm, ...]:
        """Return the alarms, by member and kind."""
        return tuple(alarm for _, alarm in sorted(self._alarms.items()))

    def is_raised(self, kind: AlarmKind, member: int | None = None) -> bool:
        """Check whether this alarm is active for ``member``, or for any member if None."""
        return any(
            alarm_kind == kind and member in (None, alarm_member)
            for alarm_member, alarm_kind in self._alarms
        )

    def activate(self, request: ActivateAlarm) -> Alarms:
        """Activate an alarm and return it. If it is already active, its original message is
        kept.
        """
        alarm = Alarm(request.member, request.kind, request.text)
        self._alarms.setdefault((request.member, request.kind), alarm)
        return Alarms((self._alarms[request.member, request.kind],))

    def disarm(self, request: DisarmAlarm) -> Alarms:
        """Clear an alarm for one member or for all, and return the cleared alarms."""
        cleared = [
            (member, kind)
            for member, kind in sorted(self._alarms)
            if kind == request.kind and request.member in (0, member)
        ]
        return Alarms(tuple(self._alarms.pop(alarm) for alarm in cleared))

    def check(self, request: object) -> None:
        """Raise Corrupt or NoSpace if an alarm forbids this request."""
        if not self._alarms or isinstance(request, _ALWAYS_ALLOWED):
            return
        self.check_corrupt()
        if grows(request) and self.is_raised(AlarmKind.NOSPACE):
            raise NoSpace()

    def check_corrupt(self) -> None:
        """Raise Corrupt if members disagree about the data."""
        reasons = [
            f"store/{alarm.member}: {alarm.text}"
            for alarm in self.all()
            if alarm.kind == AlarmKind.CORRUPT
        ]
        if reasons:
            raise Corrupt("; ".join(reasons))
