"""When a schedule is due, in a time zone.

Days on which clocks change are as for Kubernetes (robfig/cron): a time that a day does not have is
skipped, one that it has twice is due twice.
"""

from collections.abc import Iterator
from datetime import date, datetime, timedelta, tzinfo

from attrs import frozen

_YEARS_MAX = 5


@frozen
class Every:
    """Due again and again after ``delay_s``, whole seconds, at least one."""

    delay_s: int

    def next_after(self, since_s: float, zone: tzinfo) -> float | None:
        """Return the first due time later than ``since_s``, in unix seconds."""
        return float(int(since_s) + self.delay_s)

    def latest_between(self, since_s: float, until_s: float, zone: tzinfo) -> float | None:
        """Return the last due time in (since, until], None without one."""
        times = int((until_s - int(since_s)) // self.delay_s)
        return float(int(since_s) + times * self.delay_s) if times > 0 else None


@frozen
class Schedule:
    """The minutes, hours, days, months and weekdays (0 is Sunday) at which it is due.

    ``either_day``: both day fields are restricted, and one of them suffices.
    """

    minutes: tuple[int, ...]
    hours: tuple[int, ...]
    days: frozenset[int]
    months: frozenset[int]
    weekdays: frozenset[int]
    either_day: bool

    def _on(self, day: date) -> bool:
        if day.month not in self.months:
            return False
        in_month, in_week = day.day in self.days, day.isoweekday() % 7 in self.weekdays
        return (in_month or in_week) if self.either_day else (in_month and in_week)

    def next_after(self, since_s: float, zone: tzinfo) -> float | None:
        """Return the first due time later than ``since_s``; None if there is none in five years."""
        day = datetime.fromtimestamp(since_s, zone).date()
        for _ in range(366 * _YEARS_MAX):
            if self._on(day):
                for hour in self.hours:
                    end = datetime(day.year, day.month, day.day, hour, 59, 59, tzinfo=zone, fold=1)
                    if end.timestamp() <= since_s:
                        continue
                    due_s = [time for time in self._times(day, hour, zone) if time > since_s]
                    if due_s:
                        return min(due_s)
            day += timedelta(days=1)
        return None

    def _times(self, day: date, hour: int, zone: tzinfo) -> Iterator[float]:
        """Return the due times of an hour: none twice, none that the clock jumps over."""
        for minute in self.minutes:
            last = None
            for fold in (0, 1):
                time = datetime(day.year, day.month, day.day, hour, minute, tzinfo=zone, fold=fold)
                unix_s = time.timestamp()
                there = datetime.fromtimestamp(unix_s, zone).replace(tzinfo=None)
                if unix_s != last and there == time.replace(tzinfo=None):
                    yield unix_s
                last = unix_s

    def latest_between(self, since_s: float, until_s: float, zone: tzinfo) -> float | None:
        """Return the last due time in (since, until], however many were missed."""
        first_s = self.next_after(since_s, zone)
        if first_s is None or first_s > until_s:
            return None
        low_s, high_s, found_s = first_s, until_s, first_s
        # Due times are minutes apart: halve until only one fits.
        while high_s - low_s > 30:
            middle_s = (low_s + high_s) / 2
            later_s = self.next_after(middle_s, zone)
            if later_s is not None and later_s <= until_s:
                low_s = found_s = later_s
            else:
                high_s = middle_s
        return found_s
