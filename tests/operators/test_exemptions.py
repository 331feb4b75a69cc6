"""Each exemption prevents a false alarm, and is named for it; the nearest true bug still fails.

A case is a function of one flag, which turns the false alarm into the bug.
"""

import json
from collections.abc import Callable, Iterable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple
from unittest.mock import Mock, patch

import anyio
import pytest
from attrs import evolve

import kube_actors
from kube_actors.campaign import Exempted, Exemption
from kube_actors.campaign.redaction import is_plain_name, public_values
from kube_actors.faults import Traced
from kube_actors.operators import InjectionPoint, JudgedRecord, Mask, OperatorTest, Scenario
from kube_actors.operators.deployment.volumes import hash_volumes, read_volumes, summarize
from kube_actors.operators.judge import (
    Drift,
    Expectations,
    Weight,
    exemptions,
    judge_path_dependence,
)
from kube_actors.operators.judge.goal import optional_failures, unfinished_work
from kube_actors.operators.judge.losses import loss
from kube_actors.operators.judge.permissions import lack_of_progress
from kube_actors.operators.judge.review import exempted_against, exempted_in
from kube_actors.operators.plan.definition import given_values
from kube_actors.operators.plan.ordering import PlannedRun
from kube_actors.operators.plan.steps import Step
from kube_actors.operators.record.events import Change, Key, LogLine, Moment, Started, StepTaken
from kube_actors.operators.record.incidents import Incident, IncidentType, SecretValue
from kube_actors.operators.record.record import VOLUME_FILES, Timing, digest
from kube_actors.operators.report import Verdict
from kube_actors.operators.run.observer import Observer
from kube_actors.operators.run.supervisor import Supervisor
from kube_actors.operators.scenarios.probe import Probe, Prober
from kube_actors.operators.search import Baseline, confirmation
from tests.operators.judge.test_learning import with_parts
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, WIDGET, condition, data, status, violate, writing

HANDLED = "kopf.zalando.org/last-handled-configuration"
TIMES = ("2026-01-01T00:00:00Z", "2026-01-01T00:00:09Z")
UUIDS = [f"{letter * 8}-0000-4000-8000-00000000000a" for letter in "abcd"]
TOKENS = [f"{letter}Xq7mPz2w" for letter in "abcd"]


class Judged(NamedTuple):
    is_finding: bool
    exempted: Iterable[Exempted]
    is_open: bool = False


Case = Callable[[bool], Judged]
CASES: list[tuple[Exemption | None, Case]] = []
"""None stands for a case that is reported as not tested, or as not measured."""


def case_of(exemption: Exemption | None) -> Callable[[Case], Case]:
    def register(case: Case) -> Case:
        CASES.append((exemption, case))
        return case

    return register


def a_test(**options: Any) -> OperatorTest:
    return OperatorTest(never_run(), steps="wait 1s", **options)


def compared(
    record: JudgedRecord, expected: JudgedRecord, mask: Mask | None = None, **options: Any
) -> Judged:
    test = a_test(**options)
    mask = mask or Mask(test.ignore)
    is_lost = loss(record, expected, 1, real_time=True) is not None
    is_finding = bool(mask.compare(record, expected)) or is_lost
    return Judged(is_finding, exempted_against(record, expected, mask, test))


def probed(
    changed: JudgedRecord, direct: JudgedRecord, example: JudgedRecord | None = None, **fakes: Any
) -> Judged:
    probe = probe_of(changed, direct, example, **fakes)
    is_undecided = probe.doubted and probe.doubted.symptom.weight is Weight.UNDECIDED
    return Judged(probe.finding is not None, probe.exempted, bool(is_undecided or probe.obstacle))


def probe_of(
    changed: JudgedRecord, direct: JudgedRecord, example: JudgedRecord | None = None, **fakes: Any
) -> Probe:
    """Judge a generated scenario whose updates give one record, and its direct creation another."""
    steps = [Step("create"), Step("update")]
    mutation = Mock(field="spec.size", before={})
    scenario = Scenario("change", steps, [Step("direct")], mutation)
    prober = Prober(a_test(), example or writing(data(size="1")), Mask(), Mock())
    vars(prober).update(
        _run=lambda given, *_, **__: changed if given is steps else direct,
        _changes=dict.fromkeys(("a", "b", "c"), scenario),
        **{"_reacted": lambda *_: True} | fakes,
    )
    return prober.probe(scenario)


def confirmed(invariant: str, rerun: JudgedRecord) -> Judged:
    record = writing(data(size="1"))
    violate(record, invariant, "it is wrong")
    plan = PlannedRun(0, (InjectionPoint("kill:operator", 1),), "")
    with patch.object(confirmation, "run_once", lambda *_, **__: rerun):
        outcome = confirmation.Attempt(a_test(), JudgedRecord(0), Mask()).confirm(plan, record, ())
    return Judged(bool(outcome.confirmed), outcome.exempted, bool(outcome.unconfirmed))


@case_of(exemptions.ISSUED)
def time_from_the_clock_or_from_the_manifests(bug: bool) -> Judged:
    one, other = (writing(data(until=time)) for time in TIMES)
    return compared(one, other, Mask(given=frozenset(TIMES if bug else ())))


def respelled(spec: Any, actual: Any, expected: Any) -> Judged:
    """Compare two values in runs at the start of 2026, whose manifests have this ``spec``."""
    metadata = {"creationTimestamp": TIMES[0]}
    runs = (writing((CONFIG, {"metadata": metadata, "data": {"a": x}})) for x in (actual, expected))
    return compared(*runs, Mask(given=given_values([{"spec": spec}])))


@pytest.mark.parametrize(
    "spelling",
    [
        "2026-01-01T10:00:0{}+00:00",
        "2026-01-01 12:00:0{}.000+0200",
        "2026/01/01 10:00:0{}",
        "Thu, 01 Jan 2026 10:00:0{} GMT",
        "2026010110000{}",
        "176726160{}",
        "176726160{}000",
    ],
)
@pytest.mark.parametrize("second", [1, 5])
def test_a_timestamp_supplied_by_the_manifests_is_compared_even_after_reformatting(
    spelling: str, second: int
) -> None:
    result = respelled(f"2026-01-01T10:00:0{second}Z", spelling.format(1), spelling.format(2))
    assert result.is_finding == (second == 1)


@case_of(exemptions.ISSUED)
def new_uuid_or_that_of_the_manifests_in_lower_case(bug: bool) -> Judged:
    return respelled(UUIDS[0 if bug else 2].upper(), *UUIDS[:2])


@case_of(exemptions.ISSUED)
def number_near_the_clock_or_far_from_it(bug: bool) -> Judged:
    return respelled({}, *((1_800_000_000, 1_900_000_000) if bug else (1767225601, 1767225699)))


@case_of(exemptions.ISSUED)
def expiry_date_after_the_same_lifetime_or_another(bug: bool) -> Judged:
    dates = (1767225600 + 86400 * 365, 1767225609.25 + 86400 * (30 if bug else 365))
    return respelled({}, *(f"expires={date}" for date in dates))


@case_of(exemptions.ISSUED)
def close_numbers_from_the_clock_or_from_the_manifests(bug: bool) -> Judged:
    return respelled({"bytes": 1_800_000_000} if bug else {}, "1800000000", "1800000512")


@case_of(exemptions.ISSUED)
def revision_of_the_same_object_or_of_another(bug: bool) -> Judged:
    record = writing(data(), status(seen="101" if bug else "100"))
    return compared(record, writing(data(), status(seen="200"), first=200))


@case_of(exemptions.ISSUED)
def deleted_object_with_a_generated_or_a_fixed_name(bug: bool) -> Judged:
    obj = CONFIG, {"metadata": {} if bug else {"generateName": "s"}}
    return compared(writing(obj, (CONFIG, None), obj), writing(obj))


@case_of(exemptions.VARIES)
def random_field_or_its_neighbour(bug: bool) -> Judged:
    expected = writing(data(token="a", size="1"))
    mask = Mask().learn(expected, writing(data(token="b", size="1")))
    return compared(writing(data(token="c", size="2" if bug else "1")), expected, mask)


@case_of(exemptions.HISTORY)
def older_or_newest_entry(bug: bool) -> Judged:
    def passing(*states: str) -> JudgedRecord:
        entries = [{"to": state, "at": TIMES[0]} for state in states]
        return writing(*(status(past=entries[: count + 1]) for count in range(len(entries))))

    return compared(
        passing("ready", "error") if bug else passing("error", "ready"), passing("ready")
    )


def learned(scenario: Callable[[str], JudgedRecord], *values: str) -> tuple[JudgedRecord, Mask]:
    """Return a fault-free run and the mask of several, in each of which a value is another."""
    runs = [scenario(value) for value in values]
    return runs[0], Mask().learn(*runs)


def holding_copies(server: str, client: str, resource: str = "configmaps") -> JudgedRecord:
    def stored(value: str) -> Any:
        return {"data": {"id": digest(value.encode()) if resource == "secrets" else value}}

    keys = (Key("", resource, "n", name) for name in ("server", "client"))
    return writing(*zip(keys, map(stored, (server, client)), strict=True))


@case_of(exemptions.ISSUED)
def copies_of_a_uuid_that_agree_or_differ(bug: bool) -> Judged:
    fault_free = learned(lambda value: holding_copies(value, value), *UUIDS[:2])
    return compared(holding_copies(UUIDS[2], UUIDS[3 if bug else 2]), *fault_free)


@case_of(exemptions.VARIES)
def copies_of_a_password_that_agree_or_differ(bug: bool) -> Judged:
    fault_free = learned(lambda value: holding_copies(value, value, "secrets"), *TOKENS[:2])
    return compared(holding_copies(TOKENS[2], TOKENS[3 if bug else 2], "secrets"), *fault_free)


@case_of(exemptions.ISSUED)
def times_that_were_equal_by_chance_or_copies(bug: bool) -> Judged:
    values = UUIDS if bug else [f"2026-01-01T00:00:0{second}Z" for second in range(4)]
    fault_free = learned(lambda value: holding_copies(value, value), *values[:2])
    return compared(holding_copies(*values[2:]), *fault_free)


def appending(*entries: Any, store: Callable[..., tuple[Key, Any]] = data) -> JudgedRecord:
    """Record a list in a string of JSON that gains these entries, each with a time."""
    timed = [{"at": f"2026-01-01T00:00:{at:02}Z", "item": each} for at, each in enumerate(entries)]
    return writing(*(store(items=json.dumps(timed[: n + 1])) for n in range(len(timed))))


@case_of(exemptions.HISTORY)
def repeated_entry_in_the_status_or_in_data(bug: bool) -> Judged:
    store = data if bug else status
    return compared(appending(1, 1, 3, store=store), appending(1, 3, store=store))


@case_of(exemptions.REPORTED)
def ledger_as_after_direct_creation_or_without_its_newest_entry(bug: bool) -> Judged:
    def charging(*sizes: int) -> JudgedRecord:
        return appending(*sizes, store=status)

    record, fault_free = charging(1 if bug else 3), charging(1, 3 if bug else 5)
    baseline = Baseline.__new__(Baseline)
    verdict = Verdict(fault_free, Mask())
    vars(baseline).update(test=a_test(), tally=verdict, _direct_creation_run=charging(3))
    baseline.path_dependence(record)
    return compared(record, fault_free, verdict.mask)


@case_of(exemptions.HISTORY)
def return_to_a_state_or_a_repeated_batch(bug: bool) -> Judged:
    record = appending("up", "tax", "up", "tax") if bug else appending("up", "down", "up", "tax")
    return compared(record, appending("up", "tax"))


@case_of(exemptions.HISTORY)
def entries_of_a_timer_or_of_a_step(bug: bool) -> Judged:
    fault_free = learned(lambda ticks: appending(*ticks), "xx", "xx" if bug else "xxx")
    return compared(appending(*"xxxx"), *fault_free)


@case_of(exemptions.HISTORY)
def entry_of_each_start_or_of_a_step(bug: bool) -> Judged:
    expected = appending("hello", "done")
    expected.moments[:2] = [each._replace(step=int(bug)) for each in expected.moments[:2]]
    return compared(appending("hello", "hello", "done"), expected)


@case_of(exemptions.VARIES)
def entries_with_new_ids_or_one_too_many(bug: bool) -> Judged:
    fault_free = learned(lambda token: appending(f"a {token}", f"b {token}x"), *TOKENS[:2])
    again = [f"a {TOKENS[3]}"] if bug else []
    return compared(appending(f"a {TOKENS[2]}", *again, f"b {TOKENS[2]}x"), *fault_free)


@case_of(exemptions.HISTORY)
def further_or_repeated_line_of_a_log_in_a_spec(bug: bool) -> Judged:
    def logging(*lines: str) -> JudgedRecord:
        return writing((WIDGET, {"spec": {"done": [f"{TIMES[0]} {line}" for line in lines]}}))

    return compared(logging("charged" if bug else "failed", "charged"), logging("charged"))


@case_of(exemptions.HISTORY)
def log_or_a_command_with_a_time_of_day(bug: bool) -> Judged:
    line = "backup --at 02:00:00 --keep" if bug else "I0101 02:00:00.123 backups kept:"
    return compared(*(writing((WIDGET, {"spec": {"args": [f"{line} {n}"]}})) for n in (1, 3)))


@case_of(exemptions.HISTORY)
def lines_with_a_time_from_the_clock_or_from_the_manifests(bug: bool) -> Judged:
    one, other = (writing(status(plan=[f"at {TIMES[0]} keep {n}"])) for n in (1, 3))
    return compared(one, other, Mask(given=frozenset(TIMES if bug else ())))


def noting(*lines: str, store: Callable[..., tuple[Key, Any]] = data) -> JudgedRecord:
    """Record a string that gains these lines, each with a time."""
    timed = [f"{TIMES[0]} {line}\n" for line in lines]
    return writing(*(store(items="".join(timed[: n + 1])) for n in range(len(timed))))


@case_of(exemptions.HISTORY)
def older_or_newest_line_of_a_text(bug: bool) -> Judged:
    return compared(noting("charge 1" if bug else "charge 3"), noting("charge 1", "charge 3"))


@case_of(exemptions.HISTORY)
def newest_line_in_the_status_or_in_data(bug: bool) -> Judged:
    store = data if bug else status
    return compared(noting("ready", "resumed", store=store), noting("ready", store=store))


@case_of(exemptions.HISTORY)
def order_in_the_status_or_in_the_spec(bug: bool) -> Judged:
    part = "spec" if bug else "status"
    return compared(*(writing((WIDGET, {part: {"zones": list(each)}})) for each in ("ab", "ba")))


@case_of(exemptions.HISTORY)
def old_revision_or_old_config_map(bug: bool) -> Judged:
    old = CONFIG._replace(resource="configmaps" if bug else "replicasets", name="old")
    return probed(writing(data(), (old, {})), writing(data()))


@case_of(exemptions.BOOKKEEPING)
def copy_in_an_annotation_or_data_of_that_name(bug: bool) -> Judged:
    def storing(text: str) -> JudgedRecord:
        stored = {HANDLED: text}
        return writing((CONFIG, {"data": stored} if bug else {"metadata": {"annotations": stored}}))

    return compared(storing("a"), storing("b"))


@case_of(exemptions.BOOKKEEPING)
def kopfs_annotation_or_one_that_mentions_kopf(bug: bool) -> Judged:
    name = "kopf-demo.example.com/size" if bug else "kopf.zalando.org/made"
    changed, direct = (writing((CONFIG, {"metadata": {"annotations": {name: x}}})) for x in "ab")
    return probed(changed, direct)


def handling(*calls: tuple[str, dict[str, Any]]) -> JudgedRecord:
    """Record kopf's handling of versions: it notes each, and then adds to the status."""
    writes: list[tuple[Key, Any]] = []
    stored: dict[str, Any] = {}
    for version, results in calls:
        metadata = {"annotations": {HANDLED: version}}
        for each in (stored, stored | results):
            write = WIDGET, {"metadata": metadata, "status": each}
            writes += [] if write in writes else [write]
        stored = stored | results
    return writing(*writes)


def restarted(record: JudgedRecord, before_write: int) -> JudgedRecord:
    record.moments.insert(2 * before_write, Moment(0, 1, Started()))
    record.moments.insert(0, Moment(0, 0, Started()))
    return record


@case_of(exemptions.BOOKKEEPING)
def handlers_result_after_merged_steps_or_after_the_same(bug: bool) -> Judged:
    expected = handling(("a", {"made": 1}), ("b", {"grown": True}))
    record = handling(("a", {"made": 3}), ("b", {})) if bug else handling(("b", {"made": 3}))
    return compared(record, expected)


@case_of(exemptions.BOOKKEEPING)
def result_of_an_update_or_a_field_that_the_log_calls_one(bug: bool) -> Judged:
    expected = handling(("a", {"size": 1} if bug else {}), ("b", {"size": 3}))
    expected.log = "Handler 'size' succeeded." if bug else ""
    return compared(handling(("b", {})), expected)


@case_of(exemptions.BOOKKEEPING)
def other_or_lost_result_of_the_creation(bug: bool) -> Judged:
    expected = handling(("a", {"made": 1}), ("b", {}))
    expected.log = "Handler 'made' succeeded." if bug else ""
    return compared(handling(("b", {} if bug else {"made": 3})), expected)


@case_of(exemptions.BOOKKEEPING)
def result_of_a_handler_that_a_restart_calls_or_of_another(bug: bool) -> Judged:
    record = handling(("a", {"made": 1}), ("a", {"made": 2 if bug else 1, "resumed": True}))
    return compared(restarted(record, 2), handling(("a", {"made": 1})))


@case_of(exemptions.BOOKKEEPING)
def field_from_taking_over_or_from_a_repeated_creation(bug: bool) -> Judged:
    record = handling(*([] if bug else [("a", {})]), ("a", {"note": "it exists already"}))
    return compared(restarted(record, 0 if bug else 1), handling(("a", {})))


@case_of(exemptions.HISTORY)
def condition_that_was_true_or_never_was(bug: bool) -> Judged:
    values = ("False",) if bug else ("True", "False")
    return compared(writing(*(condition("Upgraded", each) for each in values)), writing(status()))


@case_of(exemptions.HISTORY)
def progressing_or_ready(bug: bool) -> Judged:
    kind = "Ready" if bug else "Progressing"
    return compared(writing(condition(kind, "True"), condition(kind, "False")), writing(status()))


@case_of(exemptions.HISTORY)
def condition_of_a_pod_from_the_kubelet_or_from_the_operator(bug: bool) -> Judged:
    pod = Key("", "pods", "n", "a")
    record = writing((pod, condition("Gate", "False")[1]))
    line = Traced(at_s=0, verb="patch", resource="pods/status" if bug else "pods", code=200)
    record.moments.append(Moment(0, 1, line))
    return compared(record, writing((pod, {})))


@case_of(exemptions.IGNORED)
def ignored_field_or_its_neighbour(bug: bool) -> Judged:
    record = writing(status(tries=2, size=2 if bug else 1))
    return compared(record, writing(status(tries=1, size=1)), ignore="widgets.status.tries")


@case_of(exemptions.OPAQUE_FILE)
def binary_or_text_file(bug: bool) -> Judged:
    def holding(text: str) -> JudgedRecord:
        content = summarize(text.encode() + (b"" if bug else b"\0"))
        record = writing((Key("", VOLUME_FILES, "", "/data/a"), {"content": content}))
        return evolve(record, files={"/data/a": text})

    return compared(holding("one"), holding("other"))


def in_volume(files: dict[str, bytes]) -> JudgedRecord:
    with TemporaryDirectory() as folder:
        for name, content in files.items():
            Path(folder, name).write_bytes(content)
        summaries, hashes = (read(Path(folder), ["/"]) for read in (read_volumes, hash_volumes))
    keys = {Key("", VOLUME_FILES, "", path): text for path, text in summaries.items()}
    record = writing(*((key, {"content": text}) for key, text in keys.items()))
    return evolve(record, files=hashes)


@case_of(exemptions.OPAQUE_FILE)
def log_or_a_file_with_the_name_of_one(bug: bool) -> Judged:
    name, line = ("a.log", b"size: 1") if bug else ("a", b'{"level":"error","msg":"conflict"}')
    return compared(in_volume({name: line}), in_volume({name: b""}))


@case_of(exemptions.OPAQUE_FILE)
def journal_of_a_database_or_a_file_with_the_name_of_one(bug: bool) -> Judged:
    beside = {"shop": b"size: 1" if bug else b"SQLite format 3\0"}
    return compared(in_volume(beside), in_volume(beside | {"shop-journal": b"size: 1"}))


@case_of(exemptions.OPAQUE_FILE)
def lock_with_a_process_id_or_with_data(bug: bool) -> Judged:
    prefix = b"owner: " * bug
    return compared(in_volume({"a.lock": prefix + b"1"}), in_volume({"a.lock": prefix + b"2"}))


@case_of(exemptions.BY_DESIGN)
def object_of_the_operator_itself_or_of_a_step(bug: bool) -> Judged:
    idle = JudgedRecord(0, [Moment(0, int(bug), Change(1, CONFIG, None, {"metadata": {}}))])
    mask = Mask().learn_standing(idle)
    record = evolve(writing(data()), remaining=(CONFIG,))
    return Judged(not mask.may_remain(CONFIG, record.end), exempted_in(record, mask))


@case_of(exemptions.RESTARTED)
def two_exits_or_a_crash_loop(bug: bool) -> Judged:
    record = JudgedRecord(0)

    async def supervise() -> None:
        exits = iter(range(3 if bug else 2))

        async def run() -> str:
            if next(exits, None) is None:
                await anyio.sleep_forever()
            return "exit code 1"

        supervisor = Supervisor(Mock(life=lambda: Mock(run=run)), Observer(a_test(), record))
        with anyio.move_on_after(1.5):
            await supervisor.run()

    kube_actors.run(supervise)
    record = Expectations.of(a_test()).judge(record)
    return Judged("alive" in record.symptoms, exempted_in(record, Mask()))


@case_of(exemptions.SLOW)
def late_recovery_or_none(bug: bool) -> Judged:
    rerun = evolve(writing(data(size="3")), lasted_s=500)
    if bug:
        violate(rerun, "expect", "it is wrong")
    return confirmed("expect", rerun)


@case_of(None)
def single_timeout_or_single_loss(bug: bool) -> Judged:
    return confirmed("no-loss" if bug else "expect", writing(data(size="3")))


def logging_value(value: str, *writes: tuple[Key, Any]) -> Judged:
    secret = SecretValue("user", Key("", "secrets", "n", "login"))
    objects = [
        {"kind": key.resource.removesuffix("s").title(), "metadata": key._asdict(), **fields}
        for key, fields in writes
    ]
    public = public_values([value], objects)
    record = JudgedRecord(0, logged_names=(secret,) * len(public))
    return Judged(not public, exempted_in(record, Mask()))


@case_of(exemptions.NOT_SECRET)
def name_of_a_user_or_a_password_in_the_spec(bug: bool) -> Judged:
    user = {"password" if bug else "name": "long-enough"}
    return logging_value("long-enough", (WIDGET, {"spec": {"users": [user]}}))


@case_of(exemptions.NOT_SECRET)
def name_of_a_user_or_a_generated_value_under_its_key(bug: bool) -> Judged:
    is_name = is_plain_name("DB_USER", "Zk3jd8Hq0pLm27xW" if bug else "shop_admin")
    secret = SecretValue("DB_USER", Key("", "secrets", "n", "login"))
    return Judged(
        not is_name, exempted_in(JudgedRecord(0, logged_names=(secret,) * is_name), Mask())
    )


@case_of(exemptions.NOT_SECRET)
def name_of_a_database_beside_a_password_or_in_its_place(bug: bool) -> Judged:
    is_name = is_plain_name("db", "open-sesame", ["db", "username" if bug else "password"])
    secret = SecretValue("db", Key("", "secrets", "n", "login"))
    return Judged(
        not is_name, exempted_in(JudgedRecord(0, logged_names=(secret,) * is_name), Mask())
    )


@case_of(exemptions.NOT_SECRET)
def name_of_an_image_or_a_copy_in_a_config_map(bug: bool) -> Judged:
    pod = Key("", "pods", "n", "a"), {"spec": {"containers": [{"image": "hub.io/postgres:17"}]}}
    return logging_value("postgres", data(name="postgres") if bug else pod)


@case_of(exemptions.NOT_SECRET)
def host_of_a_service_without_or_with_a_password(bug: bool) -> Judged:
    service = Key("", "services", "n", "db"), {}
    return logging_value(f"{'app:hunter2@' if bug else ''}db-0.db.n.svc:5432", service)


@case_of(exemptions.NOT_SECRET)
def certificate_without_or_with_its_key(bug: bool) -> Judged:
    kinds = ("CERTIFICATE", "PRIVATE KEY" if bug else "CERTIFICATE")
    return logging_value("".join(f"-----BEGIN {x}-----\nAA==\n-----END {x}-----\n" for x in kinds))


@case_of(exemptions.OPTIONAL)
def forbidden_read_or_write(bug: bool) -> Judged:
    record = writing(data())
    line = Traced(at_s=0, verb="create" if bug else "list", resource="routes", code=403)
    record.moments.append(Moment(0, 1, line))
    return Judged(lack_of_progress(record, ()) is not None, optional_failures(record, 1))


@case_of(exemptions.OPTIONAL)
def endless_retry_of_a_ready_or_an_unready_object(bug: bool) -> Judged:
    record = writing(status(stage="warming" if bug else "ready"))
    record.refusals = [(at_s, "metrics:4317") for at_s in (20, 40, 60)]
    return Judged(bool(unfinished_work(record, 1)), optional_failures(record, 1))


@case_of(None)
def refused_connection_or_a_log_line_about_one(bug: bool) -> Judged:
    changed = writing(data(size="1"))
    changed.log = "dial tcp database:5432: connection refused"
    changed.refusals = [] if bug else [(1, "database:5432")]
    return probed(changed, writing(data(size="2")))


@case_of(None)
def server_that_only_the_update_needs_or_both_ways(bug: bool) -> Judged:
    changed = evolve(writing(data(size="1")), refusals=[(1, "database:5432")])
    direct = evolve(writing(data(size="2")), refusals=changed.refusals if bug else [])
    return probed(changed, direct)


@case_of(exemptions.BY_DESIGN)
def detail_of_the_status_or_its_health(bug: bool) -> Judged:
    name = "readyReplicas" if bug else "updates"
    return probed(writing(status(**{name: 1})), writing(status(**{name: 2})), writing(status()))


@case_of(None)
def status_that_follows_a_blocked_update_or_another(bug: bool) -> Judged:
    def running(image: str, phase: str = "Running") -> JudgedRecord:
        fields = {"spec": {"image": image}, "status": {"image": image, "phase": phase}}
        return writing((Key("", "pods", "n", "a"), fields))

    probe = probe_of(evolve(running("old"), refusals=[(1, "database:5432")]), running("new"))
    # A fault has hidden the first step, so this run ends as direct creation does.
    faulty = running("new", "Failed" if bug else "Running")
    return Judged(compared(faulty, running("old"), probe.mask).is_finding, (), bool(probe.doubted))


@case_of(exemptions.REPORTED)
def value_of_direct_creation_or_a_third_one_after_a_note(bug: bool) -> Judged:
    changed, direct, faulty = (writing(status(size=n)) for n in (1, 2, 0 if bug else 2))
    probe = probe_of(changed, direct, direct)
    assert probe.doubted
    return compared(faulty, changed, probe.mask)


@case_of(exemptions.REPORTED)
def value_of_direct_creation_or_a_third_one_after_a_fault_showed_the_first(bug: bool) -> Judged:
    changed, direct, faulty = (writing(status(size=n)) for n in (1, 2, 0 if bug else 2))
    *_, mask = judge_path_dependence(direct, changed, direct, Mask())
    return compared(faulty, changed, mask)


@case_of(exemptions.REPORTED)
def number_of_objects_after_a_missed_step_or_a_higher_number(bug: bool) -> Judged:
    changed, direct, faulty = map(with_parts, (3, 1, 4 if bug else 2))
    *_, mask = judge_path_dependence(direct, changed, direct, Mask())
    return compared(faulty, changed, mask)


@case_of(exemptions.REPORTED)
def value_after_an_earlier_step_or_within_a_step(bug: bool) -> Judged:
    changed = writing(*(status(revision=n) for n in (0, 2, 3)))
    changed.moments[-2:] = [moment._replace(step=2) for moment in changed.moments[-2:]]
    direct, faulty = (writing(status(revision=n)) for n in (1, 0 if bug else 2))
    return compared(faulty, changed, probe_of(changed, direct, direct).mask)


@case_of(exemptions.BY_DESIGN)
def status_that_counts_an_update_or_misses_it(bug: bool) -> Judged:
    def widget(size: int, **fields: Any) -> tuple[Key, Any]:
        return WIDGET, {"spec": {"size": size}, "status": fields}

    changed = writing(widget(1), widget(1, n=1), widget(2, n=1 if bug else 3))
    return probed(changed, writing(widget(2), widget(2, n=2)), writing(status()))


@case_of(exemptions.BY_DESIGN)
def volume_or_role_that_outlives_its_owner(bug: bool) -> Judged:
    left = CONFIG._replace(resource="clusterroles" if bug else "persistentvolumeclaims")
    record = writing((left, {}))
    record.incidents.append(Incident(IncidentType.CLEAN_UP_AWAITED, remaining=(left,), position=2))
    symptom = Expectations.of(a_test()).judge(record).symptoms["no-leak"]
    return Judged(symptom.is_finding, symptom.exempted)


@case_of(exemptions.BY_DESIGN)
def stuck_deletion_of_an_object_in_use_without_or_with_a_logged_secret(bug: bool) -> Judged:
    user = WIDGET._replace(name="user")
    record = writing(status(), (user, {"spec": {"uses": WIDGET.name}}))
    record.supplied = {WIDGET, user}
    record.incidents.append(Incident(IncidentType.DELETION_AWAITED, stuck=WIDGET))
    logged = Incident(IncidentType.SECRET_LOGGED, logged=(SecretValue("password", CONFIG),))
    record.incidents += [logged] * bug
    return probed(Expectations.of(a_test()).judge(record), writing(status()))


@case_of(exemptions.BY_DESIGN)
def stuck_deletion_of_an_object_in_use_or_of_another(bug: bool) -> Judged:
    user = WIDGET._replace(name="user")
    record = writing(status(), (user, {"spec": {"uses": "other" if bug else WIDGET.name}}))
    record.supplied = {WIDGET, user}
    record.incidents.append(Incident(IncidentType.DELETION_AWAITED, stuck=WIDGET))
    return probed(Expectations.of(a_test()).judge(record), writing(status()))


@case_of(None)
def logged_error_instead_of_the_work_or_beside_it(bug: bool) -> Judged:
    direct = writing(status(), data(size="2")) if bug else writing(status())
    direct.output = [LogLine(1, 0, "ERROR cannot report the metrics")]
    return probed(writing(status(), data(size="1")), direct)


@case_of(None)
def error_that_ends_the_work_or_only_words_of_giving_up(bug: bool) -> Judged:
    direct = handling(("a", {}))
    text = "INFO Handler 'metrics' failed permanently" if bug else "ERROR the size is invalid"
    direct.output = [LogLine(0, 1, text)]
    return probed(writing(data(size="1")), direct)


@case_of(None)
def lost_object_of_the_user_or_of_the_operator(bug: bool) -> Judged:
    changed = writing(data(), (CONFIG, None))
    changed.moments.insert(0, Moment(0, 1, StepTaken("delete widget/a", is_deletion=True)))
    return probed(changed, evolve(writing(data()), supplied=set() if bug else {CONFIG}))


@case_of(exemptions.BY_DESIGN)
def deleted_object_that_stays_away_or_returns_at_a_restart(bug: bool) -> Judged:
    return drifted(writing(data(), (CONFIG, None), *([data()] if bug else [])), CONFIG)


@case_of(exemptions.BY_DESIGN)
def deleted_deployment_without_or_with_a_watch(bug: bool) -> Judged:
    web = Key("apps", "deployments", "n", "web")
    record = writing((web, {}), (web, None))
    watch = Traced(at_s=0, verb="watch", resource="deployments" if bug else "widgets", code=200)
    record.moments.append(Moment(0, 1, watch))
    return drifted(record, web)


def drifted(record: JudgedRecord, key: Key) -> Judged:
    steps = (1, 1, 2, 2, 4, 4)
    record.moments = [
        each._replace(step=at) for each, at in zip(record.moments, steps, strict=False)
    ]
    scenario = Scenario("drift", [Step("create"), Step("delete")], drift=Drift(key))
    prober = Prober(a_test(), evolve(writing(data()), timing=Timing(1, 1)), Mask(), Mock())
    vars(prober).update(_run=lambda *_, **__: record)
    probe = prober.probe(scenario)
    return Judged(probe.finding is not None, probe.exempted)


each_case = pytest.mark.parametrize(
    ("exemption", "case"), CASES, ids=[case.__name__ for _, case in CASES]
)


@each_case
def test_each_known_false_alarm_is_exempted_under_the_expected_name(
    exemption: Exemption | None, case: Case
) -> None:
    is_finding, exempted, is_open = case(False)
    assert not is_finding
    assert exemption in {each.exemption for each in exempted} if exemption else is_open


@each_case
def test_the_real_bug_that_resembles_each_false_alarm_is_not_exempted(
    exemption: Exemption | None, case: Case
) -> None:
    assert case(True).is_finding


def test_every_exemption_is_listed_and_has_a_test_case() -> None:
    defined = {each for each in vars(exemptions).values() if isinstance(each, Exemption)}
    assert defined == set(exemptions.STILL_FINDINGS) == {each for each, _ in CASES if each}


def test_two_identical_runs_produce_neither_a_finding_nor_an_exemption() -> None:
    is_finding, exempted, _ = compared(writing(data(at=TIMES[0])), writing(data(at=TIMES[0])))
    assert (is_finding, list(exempted)) == (False, [])
