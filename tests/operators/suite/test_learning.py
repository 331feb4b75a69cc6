"""How ``test --suite`` reads fault-free runs: each test's requests, their senders, RBAC denials."""

import json

import pytest

from kube_actors.campaign.suite import TestCase, TestResult
from kube_actors.operators.suite import batches, permissions
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.learning import Backlog
from kube_actors.operators.suite.lifecycle import as_of_namesake
from kube_actors.operators.suite.record import Dependents
from kube_actors.operators.suite.tap import is_tool
from tests.operators.suite.runs import CHILD, CREATE, POLL, STATUS, WATCH, call, run

ADDED = Kind(EVENT, "jobs", ("ADDED",))
NAMESPACE = Kind("create", "namespaces")
BINDING = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: a}
roleRef: {kind: ClusterRole, name: manager}
subjects: [{kind: ServiceAccount, name: manager}]
"""
ROLE = """
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: %s, labels: {part-of: %s}}
%s
"""


def test_a_batch_is_split_into_the_set_up_and_each_tests_own_calls():
    batch = run(
        call(1, WATCH),
        call(2, NAMESPACE, "one", 201),
        call(3, STATUS, "one/a"),
        call(12, NAMESPACE, "two", 201),
        call(13, STATUS, "one/a"),
        call(14, STATUS, "two/a"),
    )
    results = {"first": TestResult("first", 2, 4), "second": TestResult("second", 12, 15)}
    second = batches.split(batch, results)["second"]
    assert [(each.at_s, each.kind, each.nth, each.name) for each in second.calls] == [
        (1, WATCH, 1, "default/a"),
        (2, NAMESPACE, 1, "two"),
        (4, STATUS, 1, "two/a"),
    ]


def test_a_test_keeps_its_calls_about_an_object_that_it_shares_with_an_earlier_test():
    batch = run(call(2, CREATE, code=201), call(13, STATUS))
    results = {"first": TestResult("first", 1, 4), "second": TestResult("second", 12, 15)}
    assert [each.kind for each in batches.split(batch, results)["second"].calls] == [STATUS]


def test_a_request_that_follows_a_watch_event_at_once_is_the_operators():
    calls = call(1, CREATE), call(1.07, ADDED), call(1.08, CHILD), call(1.1, STATUS)
    senders = batches.operators_kinds([run(*calls, call(1.15, NAMESPACE), call(1.4, POLL))])
    assert senders == {CREATE: False, CHILD: True, STATUS: True, NAMESPACE: None, POLL: False}


def test_only_tests_with_new_kinds_of_requests_run_again_to_tell_their_senders():
    runs = {"a": run(call(1, CREATE)), "b": run(call(1, CREATE), call(2, CHILD))}
    runs["c"] = run(call(1, POLL))
    assert batches.covering(runs, known={POLL}) == ["b"]


@pytest.mark.parametrize(("cost_s", "size"), [(2, 40), (200, 2)])
def test_batches_grow_only_while_their_tests_are_quick(cost_s, size):
    backlog = Backlog(TestCase(str(number), "go", (), ".") for number in range(99))
    backlog.note_cost(backlog.take(), cost_s)
    assert len(backlog.take()) == size


@pytest.mark.parametrize(
    ("user_agent", "is_spared"),
    [
        ("Helm/4.2.0", True),
        ("helm/v0.0.0 (linux/amd64) kubernetes/$Format", True),
        ("kubectl/v1.37.0 (linux/amd64)", True),
        ("kubectl-v1.36.4/v1.36.4", True),
        ("helmrelease.test/v0.0.0", False),
        ("helm-controller/v1.2.0", False),
        ("helm.test/v0.0.0", False),
        ("kubectl-operator/v1", False),
    ],
)
def test_only_kubectl_and_helm_themselves_are_spared_by_faults(user_agent, is_spared):
    assert is_tool(user_agent) == is_spared


def test_leftovers_move_to_the_new_namespace_and_into_the_past():
    metadata = {"namespace": "ns-old", "creationTimestamp": "1970-01-01T01:00:00Z"}
    objects = (("/registry/batch/jobs/ns-old/web-0", json.dumps(metadata)),)
    ((key, text),) = as_of_namesake(Dependents("ns-old/web", objects, 3660), "ns-new/web", 121)
    assert key == "/registry/batch/jobs/ns-new/web-0"
    assert json.loads(text) == {"namespace": "ns-new", "creationTimestamp": "1970-01-01T00:01:00Z"}


def write_rbac(repository, *manifests):
    (repository / "config/rbac").mkdir(parents=True)
    (repository / "config/rbac/kustomization.yaml").write_text("resources: [all.yaml]")
    (repository / "config/rbac/all.yaml").write_text("---".join(manifests))
    return str(repository / "test/integration")


def test_the_role_has_the_bound_and_aggregated_rules_but_not_those_for_users(tmp_path):
    selector = "aggregationRule: {clusterRoleSelectors: [{matchLabels: {part-of: manager}}]}"
    roles = [("manager", "none", selector), ("jobs", "manager", "rules: [{verbs: [get]}]")]
    roles.append(("editor", "none", "rules: [{verbs: ['*']}]"))
    tests = write_rbac(tmp_path, BINDING, *(ROLE % each for each in roles))
    assert permissions.read_role(tests).rules == ({"verbs": ["get"]},)


def test_a_binding_to_an_unknown_role_prevents_the_check_of_permissions(tmp_path):
    with pytest.raises(ValueError, match="binds the role 'manager', which it does not define"):
        permissions.read_role(write_rbac(tmp_path, BINDING))


@pytest.mark.parametrize(
    ("meanwhile", "end", "senders", "is_finding"),
    [
        ([call(2.5, POLL)], {"fails_at": 12}, {}, True),
        ([], {"fails_at": 12}, {CHILD: True}, True),
        ([], {"fails_at": 12}, {CHILD: None}, False),
        ([], {"fails_at": 37, "is_cut": True}, {CHILD: True}, False),
    ],
    ids=["test polls", "follows events", "test has a deadline", "test waits"],
)
def test_a_denied_request_is_a_finding_only_if_it_is_the_operators(
    meanwhile, end, senders, is_finding
):
    passed = run(call(2, CHILD))
    ((denial, denied),) = permissions.denied(passed, permissions.Role("", ()), senders).items()
    steps = permissions.confirm(passed, denial, denied, senders)
    with pytest.raises(StopIteration) as stop:
        steps.send(run(call(2, CHILD), *meanwhile, plan=next(steps), **end))
    assert bool(stop.value.value) == is_finding
