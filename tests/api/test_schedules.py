"""What a schedule means, and when it is due next; days on which clocks change among them."""

from datetime import UTC, datetime, timedelta
from random import Random

import pytest
from cronsim import CronSim

from kube_actors.api.schedules import BadSchedule, parse_schedule, zone_of
from kube_actors.serialization import go_duration_s

NEXT = [
    ("*/5 * * * *", "2026-01-01T00:01", "2026-01-01T00:05"),
    ("0 3 * * *", "2026-01-01T03:00", "2026-01-02T03:00"),
    ("30 8-10/2 * * mon-fri", "2026-01-02T10:31", "2026-01-05T08:30"),
    ("0 0 1 jan *", "2026-01-01T00:00", "2027-01-01T00:00"),
    ("0 0 13 * 5", "2026-01-03T00:00", "2026-01-09T00:00"),
    ("0 0 29 2 *", "2026-01-01T00:00", "2028-02-29T00:00"),
    ("@hourly", "2026-01-01T00:00", "2026-01-01T01:00"),
    ("0 12 * * 0", "2026-01-01T00:00", "2026-01-04T12:00"),
    ("0 0 */20 * 1", "2026-01-01T00:00", "2026-01-05T00:00"),
    ("@every 90m", "2026-01-01T00:10", "2026-01-01T01:40"),
    ("0 0 30 2 *", "2026-01-01T00:00", None),
]


@pytest.mark.parametrize(("text", "now", "expected"), NEXT)
def test_the_next_due_time(text, now, expected):
    now_s = datetime.fromisoformat(now).replace(tzinfo=UTC).timestamp()
    due_s = parse_schedule(text).next_after(now_s, UTC)
    found = None if due_s is None else datetime.fromtimestamp(due_s, UTC).isoformat()[:16]
    assert found == expected


@pytest.mark.parametrize(
    "text",
    [
        "",
        "* * * *",
        "60 * * * *",
        "*/0 * * * *",
        "x * * * *",
        "5-1 * * * *",
        "0 0 * * 7",
        "@often",
        "@every x",
    ],
)
def test_what_is_no_schedule_is_refused(text):
    with pytest.raises(BadSchedule):
        parse_schedule(text)


@pytest.mark.parametrize(
    ("text", "missed_days", "ago_s"),
    [
        ("* * * * *", 30, 59),
        ("*/10 * * * *", 400, 599),
        ("0 0 1 * *", 2, None),
        ("0 3 * * *", 1, 0),
        ("@every 1h", 30, 0),
    ],
)
def test_of_any_number_of_missed_times_the_latest_is_found(text, missed_days, ago_s):
    due_s = datetime(2026, 1, 10, 3, tzinfo=UTC).timestamp()
    now_s = due_s + (ago_s or 0)
    since_s = now_s - missed_days * 86_400
    latest_s = parse_schedule(text).latest_between(since_s, now_s, UTC)
    assert latest_s == (None if ago_s is None else due_s)


@pytest.mark.parametrize(
    ("text", "since", "expected"),
    [
        # Clocks jump from 2:00 to 3:00 on 8 March: half past two is not there.
        ("30 2 * * *", "2026-03-07T12:00-05:00", "2026-03-09T02:30-04:00"),
        ("0 * * * *", "2026-03-08T01:00-05:00", "2026-03-08T03:00-04:00"),
        # They fall back from 2:00 to 1:00 on 1 November: half past one comes twice.
        ("30 1 * * *", "2026-11-01T00:00-04:00", "2026-11-01T01:30-04:00"),
        ("30 1 * * *", "2026-11-01T01:30-04:00", "2026-11-01T01:30-05:00"),
        ("30 1 * * *", "2026-11-01T01:30-05:00", "2026-11-02T01:30-05:00"),
    ],
)
def test_times_on_days_when_clocks_change(text, since, expected):
    zone = zone_of("America/New_York")
    due_s = parse_schedule(text).next_after(datetime.fromisoformat(since).timestamp(), zone)
    assert due_s == datetime.fromisoformat(expected).timestamp()


@pytest.mark.parametrize("name", ["Mars/Olympus", "../etc", "America"])
def test_a_time_zone_that_there_is_not_is_refused(name):
    with pytest.raises(BadSchedule, match="unknown time zone"):
        zone_of(name)


def test_expressions_mean_what_they_mean_to_cron():
    """Where both read the same, cronsim judges: hours and days of any kind, in UTC."""
    random = Random(7)

    def field(low, high):
        first, last = sorted(random.choices(range(low, high + 1), k=2))
        step = random.randint(2, 9)
        forms = ["*", "*", f"{first}", f"{first}-{last}", f"{first}-{last}/{step}"]
        return random.choice([*forms, f"{first},{last}"])

    for _ in range(150):
        bounds = ((0, 59), (0, 23), (1, 28), (1, 12), (0, 6))
        text = " ".join(field(*each) for each in bounds)
        since = datetime(2026, 1, 1, tzinfo=UTC) + timedelta(minutes=random.randrange(500_000))
        due_s = parse_schedule(text).next_after(since.timestamp(), UTC)
        assert due_s == next(CronSim(text, since)).timestamp(), text


def test_durations_are_read_as_go_reads_them() -> None:
    known = {
        "0": 0,
        "500ms": 0.5,
        "1h30m": 5400,
        "-1.5s": -1.5,
        "+.5m": 30,
        "1m0s": 60,
        "2µs": 2e-6,
    }
    assert {text: go_duration_s(text) for text in known} == known
    for text in ("", "1", "s", "-", "1d", "1s ", "1.2.3s", "٣s", "1s" * 200):
        with pytest.raises(ValueError, match="time: invalid duration"):
            go_duration_s(text)
