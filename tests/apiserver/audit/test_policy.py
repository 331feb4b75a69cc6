"""Policy files: what kube-apiserver takes is taken, what is wrong is named with its place."""

from pathlib import Path

import pytest

from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.apiserver.audit import load_policy, read_policy

HEAD = b"apiVersion: audit.k8s.io/v1\nkind: Policy\n"
RULES = HEAD + b"rules:\n"


def test_a_policy_with_everything_that_kubernetes_has_is_read() -> None:
    policy = read_policy(
        HEAD
        + b"""
metadata: {name: all}
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- level: RequestResponse
  users: [ann]
  userGroups: [system:masters]
  verbs: [create]
  resources: [{group: apps, resources: [deployments, "*/scale"], resourceNames: [web]}]
  namespaces: [default]
  omitStages: [Panic]
  omitManagedFields: false
- level: None
  nonResourceURLs: ["/healthz*", "*"]
"""
    )
    first, second = policy.rules
    assert (policy.omit_stages, policy.omit_managed_fields) == (("RequestReceived",), True)
    assert (first.level, first.omit_managed_fields) == ("RequestResponse", False)
    assert first.resources[0].resource_names == ("web",)
    assert (second.level, second.non_resource_urls) == ("None", ("/healthz*", "*"))


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (b"a: [", "not valid YAML"),
        (b"kind: Policy\nrules: [{level: None}]", "apiVersion: it is missing"),
        (
            b"apiVersion: audit.k8s.io/v1beta1\nkind: Policy\nrules: [{level: None}]",
            "apiVersion: expected one of audit.k8s.io/v1",
        ),
        (HEAD, "rules: it is missing"),
        (HEAD + b"rules: []", "rules: at least one rule is required"),
        (RULES + b"- {}", "rules[0].level: it is missing"),
        (RULES + b"- level: All", "rules[0].level: expected one of None, Metadata"),
        (RULES + b"- level: None\n- {level: None, user: [a]}", 'rules[1]: unknown field "user"'),
        (RULES + b"- {level: None, level: None}", "rules[0].level"),
        (RULES + b"- {level: None, users: a}", "rules[0].users: expected a list"),
        (RULES + b"- {level: None, omitStages: [End]}", "rules[0].omitStages[0]: expected one of"),
        (
            RULES + b"- {level: None, nonResourceURLs: [healthz]}",
            "rules[0].nonResourceURLs[0]: expected * or a path that begins with /",
        ),
        (
            RULES + b'- {level: None, nonResourceURLs: ["/a*b"]}',
            "rules[0].nonResourceURLs[0]: * may only be the last character",
        ),
        (
            RULES + b"- {level: None, nonResourceURLs: [/a], namespaces: [b]}",
            "rules[0].nonResourceURLs: a rule cannot be for both",
        ),
        (
            RULES + b"- {level: None, resources: [{group: apps/v1}]}",
            "rules[0].resources[0].group: expected an API group without its version",
        ),
        (
            RULES + b"- {level: None, resources: [{resourceNames: [a]}]}",
            "rules[0].resources[0].resourceNames: requires at least one entry in resources",
        ),
    ],
)
def test_what_is_wrong_is_named_with_its_place(text: bytes, said: str) -> None:
    with pytest.raises(InvalidConfiguration) as refused:
        read_policy(text)
    assert said in str(refused.value)
    assert "\n" not in str(refused.value)


def test_a_file_is_named_with_what_is_wrong_in_it(tmp_path: Path) -> None:
    path = tmp_path / "policy.yaml"
    with pytest.raises(InvalidConfiguration, match=rf"{path}: No such file"):
        load_policy(path)
    path.write_bytes(RULES + b"- level: All")
    with pytest.raises(InvalidConfiguration, match=rf"{path}, line 4: rules\[0\].level"):
        load_policy(path)
