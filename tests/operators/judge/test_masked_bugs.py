"""Bugs that lie beside a masked value, or that leave every run in the same wrong state."""

import pytest
from attrs import evolve

from kube_actors.faults import Traced
from kube_actors.operators import Change, Key, Mask, Moment
from kube_actors.operators.judge import Expectations, UnmetType, optional_failures, updates
from kube_actors.operators.judge.goal import unfinished_work
from kube_actors.operators.judge.permissions import lack_of_progress
from kube_actors.operators.plan import Step
from kube_actors.operators.record.events import RestartRequested
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.record import digest, line_digests
from tests.operators.records import CONFIG, WIDGET, data, status, writing

SECRET = Key("", "secrets", "n", "login")
SERVER = Key("apps", "deployments", "n", "server")
CLOCK = WIDGET, {"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}}
STEPS = [Step("create"), Step("update")]
TEXTS = [
    '{{"token": "{0}", "pool": {1}}}',
    "server --pool={1} --token={0}",
    "postgres://app:{0}@db/shop?pool={1}",
    "-Ddb.password={0} -Ddb.pool={1} -Dcluster.id={0}",
    "[client]\npassword={0} # pool {1}\n",
]


def stamped(second, key=SERVER):
    annotations = {"restartedAt": f"2026-01-01T00:00:{second:02}Z"}
    return key, {"spec": {"template": {"metadata": {"annotations": annotations}}}}


@pytest.mark.parametrize("resource", ["deployments", "statefulsets", "daemonsets"])
def test_a_config_change_that_triggers_no_rollout_differs_from_a_run_in_which_it_does(resource):
    key = SERVER._replace(resource=resource)
    start = data(size="1"), stamped(1, key)
    expected = writing(*start, data(size="3"), stamped(2, key))
    missed = writing(*start, data(size="3"))
    (difference,) = Mask().compare(missed, expected)
    assert f"not a new value since {CONFIG} changed" in str(difference)
    assert not Mask((f"{resource}.spec.template.*",)).compare(missed, expected)


@pytest.mark.parametrize(
    "writes",
    [
        [data(size="3"), stamped(5)],
        [data(size="1"), data(size="3"), stamped(5)],
        [data(size="1"), stamped(1), stamped(5), data(size="3")],
    ],
    ids=["steps merged", "created late", "other order"],
)
def test_a_rollout_is_not_missing_if_the_pods_get_the_final_configuration(writes):
    expected = writing(data(size="1"), stamped(1), data(size="3"), stamped(2))
    assert not Mask().compare(writing(*writes), expected)


@pytest.mark.parametrize(("period_s", "signs"), [(10, [UnmetType.ENDLESS_ROLLOUT]), (0.1, [])])
def test_periodic_rollouts_count_as_unfinished_work_but_a_single_burst_does_not(period_s, signs):
    record = writing(*map(stamped, range(6)))
    record.moments = [
        moment._replace(at_s=index // 2 * period_s) for index, moment in enumerate(record.moments)
    ]
    assert [unmet.kind for unmet in unfinished_work(record, 1)] == signs


def test_a_rollout_triggered_by_an_operator_restart_is_a_finding():
    record = writing(stamped(1))
    change = Change(200, SERVER, record.end[SERVER], {"metadata": {}, **stamped(9)[1]})
    record.moments += [Moment(9, 2, RestartRequested()), Moment(9, 2, change)]
    record.incidents.append(Incident(IncidentType.RESTART_AWAITED, position=len(record.moments)))
    (symptom,) = Expectations(None, Mask(), 1).judge(record).symptoms.values()
    assert (symptom.invariant, symptom.is_finding) == ("idempotent", True)


def holding(texts):
    """Record writes of texts by object; the texts of Secrets are hashed as a run hashes them."""
    stored = {
        key: digest(text.encode()) if key.resource == "secrets" else text
        for key, text in texts.items()
    }
    record = writing(*((key, {"data": {"conf": text}}) for key, text in stored.items()))
    for text in texts.values():
        record.secret_lines[digest(text.encode())] = line_digests(text.encode(), ())
    return record


@pytest.mark.parametrize("key", [CONFIG, SECRET])
@pytest.mark.parametrize("text", TEXTS)
def test_only_the_random_token_in_a_line_is_ignored_and_the_rest_is_still_compared(key, text):
    expected, other, same, stale = (
        holding({key: text.format(token, pool)})
        for token, pool in [("aXq7mPz2", 3), ("bYr8nQa3", 3), ("c=,Z{s9", 3), ("dWt1oRb4", 1)]
    )
    mask = Mask().learn(expected, other)
    assert not mask.compare(same, expected)
    (difference,) = mask.compare(stale, expected)
    assert (difference.actual.count("#") == 1 and " " not in difference.actual) == (key == SECRET)


@pytest.mark.parametrize(
    ("value", "differs"), [("", False), (0, False), (False, True), ("timeout", True), (2, True)]
)
def test_a_status_field_reset_to_its_empty_value_compares_equal_to_an_absent_field(value, differs):
    runs = writing(status(phase="Done", error=value)), writing(status(phase="Done"))
    assert bool(Mask().compare(*runs)) == differs


def test_a_status_message_that_varies_between_fault_free_runs_is_ignored_entirely():
    runs = [writing(status(message=text)) for text in ("synced by a", "synced by b", "waiting")]
    assert not Mask().learn(*runs[:2]).compare(runs[2], runs[0])


@pytest.mark.parametrize("client", [CONFIG, SECRET._replace(name="client")])
@pytest.mark.parametrize("text", TEXTS)
def test_a_generated_password_embedded_in_a_string_must_match_its_copy_in_another_field(
    client, text
):
    def run(password, copy):
        return holding({SECRET: password, client: text.format(copy, 3)})

    runs = [run(password, password) for password in ("aXq7mPz2w", "bYr8nQa3v")]
    mask = Mask().learn(*runs)
    assert not mask.compare(run("cZs9oRb4u", "cZs9oRb4u"), runs[0])
    diverged = run("cZs9oRb4u", "dWt1pSc5t")
    differences = mask.compare(diverged, runs[0])
    assert differences
    assert "cZs9oRb4u" not in str(differences)
    assert not evolve(mask, ignored=("*.data.conf",)).compare(diverged, runs[0])


@pytest.mark.parametrize(
    ("actual", "expected", "lasted_s", "differs"),
    [
        ("2026-01-31T00:00:09Z", "2026-04-01T00:00:02Z", 60, True),
        ("Sat, 31 Jan 2026 00:00:09 GMT", "Wed, 01 Apr 2026 00:00:02 GMT", 60, True),
        ("2026-03-31T23:59:59Z", "2026-04-01T00:20:02Z", 60, False),
        ("0001-01-01T00:00:00Z", "2026-01-01T00:00:02Z", 60, False),
        ("2026-01-08T00:00:00Z", "2026-01-01T00:00:02Z", 7 * 86400, False),
    ],
)
def test_future_dates_that_differ_only_slightly_between_runs_compare_equal(
    actual, expected, lasted_s, differs
):
    runs = [writing(CLOCK, data(expires=text)) for text in (actual, expected)]
    for run in runs:
        run.moments[-1] = run.moments[-1]._replace(at_s=lasted_s)
    assert bool(Mask().compare(*runs)) == differs


def denied(*steps):
    """Record work in step 1, an update by the user in step 2, and a forbidden read in ``steps``."""
    record = writing(data(size="1"))
    record.moments.append(Moment(5, 2, Change(200, WIDGET, {"metadata": {}}, {"metadata": {}})))
    read = Traced(at_s=0, verb="get", code=403, **CONFIG._asdict())
    record.moments += [Moment(5, step, read) for step in steps]
    record.moments.sort(key=lambda moment: moment.step)
    return record


@pytest.mark.parametrize(("steps", "is_needed"), [([2], True), ([1, 2], False), ([0], False)])
def test_a_forbidden_read_is_a_progress_violation_only_if_the_operator_then_does_no_work(
    steps, is_needed
):
    assert bool(lack_of_progress(denied(*steps), ["widgets"])) == is_needed


def test_an_operator_whose_request_is_forbidden_still_counts_as_reacting_to_an_update():
    reactions = [updates.has_reacted(denied(*steps), STEPS, 1, Mask()) for steps in ([], [2])]
    assert reactions == [False, True]


def test_a_repeatedly_forbidden_request_is_reported_as_failing_and_not_exempted_as_optional():
    record = denied(2)
    read = record.moments[-1]
    record.moments += [read._replace(at_s=at_s) for at_s in (20, 40, 60)]
    assert [unmet.kind for unmet in unfinished_work(record, 2)] == [UnmetType.FAILING_REQUEST]
    assert not list(optional_failures(record, 2))


@pytest.mark.parametrize(
    ("namespace", "uid", "is_invalid"),
    [("n", "owner", False), ("", "owner", False), ("other", "owner", True), ("n", "typo", True)],
)
def test_a_child_garbage_collected_for_an_invalid_owner_reference_is_reported(
    namespace, uid, is_invalid
):
    owner = WIDGET, {"metadata": {"uid": "owner", "namespace": namespace}}
    child = CONFIG, {"metadata": {"ownerReferences": [{"uid": uid, "name": "a"}]}}
    record = writing(owner, child, (CONFIG, None), (WIDGET, None))
    assert (
        UnmetType.INVALID_OWNER in [each.kind for each in unfinished_work(record, 1)]
    ) == is_invalid
