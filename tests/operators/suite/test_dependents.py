"""``test --suite`` on an operator with dependents: lifecycle faults, roles, flakes and shards."""

import shlex
import sys

import pytest
import yaml

pytestmark = pytest.mark.system

SUITE = "--suite", f"{shlex.quote(sys.executable)} -m pytest task_project.py"


@pytest.mark.parametrize(
    ("fault", "test", "flaw", "text"),
    [
        ("leftover-dependents", "test_finish[a]", "ignores-uid", "has left 1 secrets, for 3 s"),
        ("lost-dependent", "test_finish[a]", "creates-once", "deleted just after `create secrets"),
        ("slow-termination", "test_run_again", "assumes-gone", "stays Terminating for 3 s"),
    ],
)
def test_a_lifecycle_fault_finds_its_bug_and_passes_the_fixed_operator(
    search, fault, test, flaw, text
):
    found = search(*SUITE, "--scenario", f"*::{test}", "--fault", fault, "--findings=1", FLAW=flaw)
    assert (found.code, text in found.output) == (1, True), found.output
    assert "a real cluster does this" in found.output
    fixed = search(*found.command_after("replay"))
    assert (fixed.code, fixed.data["injected"]) == (0, {fault: 1}), fixed.output


def test_a_correct_operator_survives_a_slow_garbage_collector(search):
    done = search(*SUITE, "--scenario", "*::test_delete", "--fault", "slow-collector")
    assert (done.code, done.data["injected"]) == (0, {"slow-collector": 1}), done.output


def write_role(directory, verbs_by_resource):
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "manager"}}
    rules = [
        {"apiGroups": [""], "resources": [resource], "verbs": verbs.split()}
        for resource, verbs in verbs_by_resource.items()
    ]
    binding = {
        "roleRef": {"kind": "ClusterRole", "name": "manager"},
        "subjects": [{"kind": "ServiceAccount", "name": "manager"}],
    }
    objects = [rbac | {"kind": "ClusterRole", "rules": rules}]
    objects.append(rbac | {"kind": "ClusterRoleBinding"} | binding)
    (directory / "config/rbac").mkdir(parents=True, exist_ok=True)
    (directory / "config/rbac/role.yaml").write_text(yaml.safe_dump_all(objects))


def test_a_request_of_the_operator_that_its_role_denies_is_a_finding(search, tmp_path):
    words = *SUITE, "--scenario", "*::test_finish[a]", "--fault", "lost-dependent"
    role = {"configmaps": "get list watch patch", "secrets": "get list watch"}
    write_role(tmp_path, role)
    found = search(*words, "--findings=2", "--jobs", "2")
    missing = sorted(finding["text"].split("`")[1] for finding in found.data["findings"])
    # The test itself creates ConfigMaps and patches Secrets.
    assert (found.code, missing) == (1, ["create secrets", "update configmaps/finalizers"])
    write_role(tmp_path, role | {"secrets": "get watch create", "configmaps/finalizers": "update"})
    fixed = search(*found.command_after("replay"))
    assert fixed.code == 0, fixed.output


def test_a_flaky_test_is_explained_by_one_write_whose_delay_fails_it_every_time(search):
    words = *SUITE, "--scenario", "*::test_finish[a]"
    found = search(*words, "--flakes", "--findings=1", FLAW="hasty-test")
    assert found.code == 1, found.output
    assert "races with `patch configmaps default/a`" in found.output
    assert "assertion: task_project.py:" in found.output
    replay = found.command_after("replay")
    assert search(*replay, FLAW="hasty-test").code == 1
    assert search(*replay).code == 0


def test_many_tests_are_learned_in_few_runs_and_a_shard_keeps_its_number(search):
    words = "--fault", "api-lose-answer", "--budget", "6", "--jobs", "1", "--shard", "1/2"
    done = search(*SUITE, *words)
    assert "8 of 8 tests" in done.output
    assert done.data["runs"] - done.data["runs_with_faults"] < 8
    assert "--shard 1/2" in done.output


@pytest.mark.parametrize(
    ("words", "text"),
    [
        ((*SUITE, "--shard", "0/2"), "--shard takes N/TOTAL"),
        ((*SUITE, "--flakes", "--fault", "conflict"), "--flakes injects only delays"),
        (("--operator", "true", "--flakes"), "--flakes has no effect without --suite"),
    ],
)
def test_options_that_do_not_fit_are_refused(search, words, text):
    done = search(*words)
    assert (done.code, text in done.output) == (2, True), done.output
