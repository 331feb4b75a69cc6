"""The controls of the standards, against upstream's words for the same pods."""

from typing import Any

import pytest

from kube_actors.apiserver.admission.pod_security.policy import LATEST, LevelVersion, policy_of
from kube_actors.apiserver.admission.pod_security.table import findings

SAFE = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}


def told(level: str, minor: int, spec: dict[str, Any], notes: dict[str, str] | None = None) -> str:
    found = findings(LevelVersion(level, minor), {"name": "p", "annotations": notes or {}}, spec)
    return ", ".join(map(str, found))


def a(name: str = "a", **fields: Any) -> dict[str, Any]:
    return {"name": name, "securityContext": fields}


def context(**fields: Any) -> dict[str, Any]:
    """Give a pod with this security context of its own and a container with none."""
    return {"securityContext": fields, "containers": [{"name": "a"}]}


BASELINE: list[tuple[dict[str, Any], str]] = [
    ({"containers": [{"name": "a"}]}, ""),
    (
        {"hostNetwork": True, "hostPID": True, "hostIPC": True},
        "host namespaces (hostNetwork=true, hostPID=true, hostIPC=true)",
    ),
    (
        {"volumes": [{"name": "v", "hostPath": {"path": "/"}}, {"name": "w", "emptyDir": {}}]},
        'hostPath volumes (volume "v")',
    ),
    (
        {
            "initContainers": [{"name": "b", "ports": [{"hostPort": 30}, {"hostPort": 10}]}],
            "containers": [{"name": "a", "ports": [{"containerPort": 1}]}],
        },
        'hostPort (container "b" uses hostPorts 10, 30)',
    ),
    (
        {
            "containers": [
                {"name": "b", "livenessProbe": {"httpGet": {"host": "b.com"}}},
                {"name": "a", "lifecycle": {"preStop": {"tcpSocket": {"host": "a.com"}}}},
            ]
        },
        'probe or lifecycle host (containers "a", "b" use probe or lifecycle hosts '
        '"a.com", "b.com")',
    ),
    (
        {"containers": [a("a", privileged=True), a("b", privileged=False)]},
        'privileged (container "a" must not set securityContext.privileged=true)',
    ),
    (
        {
            "containers": [a("a", capabilities={"add": ["FOO", "CHOWN"]})],
            "ephemeralContainers": [a("d", capabilities={"add": ["BAR"]})],
        },
        'non-default capabilities (containers "a", "d" must not include "BAR", "FOO" in '
        "securityContext.capabilities.add)",
    ),
    (
        {"containers": [a(procMount="Unmasked"), a("b", procMount="Default")]},
        'procMount (container "a" must not set securityContext.procMount to "Unmasked")',
    ),
    ({"hostUsers": False, "containers": [a(procMount="Unmasked")]}, ""),
    (
        {
            "securityContext": {"seLinuxOptions": {"type": "foo", "user": "u"}},
            "containers": [a(seLinuxOptions={"type": "bar", "role": "r"})],
        },
        'seLinuxOptions (pod and container "a" set forbidden securityContext.seLinuxOptions: '
        'types "bar", "foo"; user may not be set; role may not be set)',
    ),
    (
        {
            "securityContext": {"seccompProfile": {"type": "Unconfined"}},
            "containers": [a(seccompProfile={"type": "Unconfined"})],
        },
        'seccompProfile (pod and container "a" must not set '
        'securityContext.seccompProfile.type to "Unconfined")',
    ),
    (
        context(sysctls=[{"name": "b"}, {"name": "net.ipv4.tcp_rmem"}, {"name": "a"}]),
        "forbidden sysctls (b, a)",
    ),
    (
        context(windowsOptions={"hostProcess": True}),
        "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)",
    ),
    (
        context(appArmorProfile={"type": "Unconfined"}),
        'forbidden AppArmor profile (pod must not set AppArmor profile type to "Unconfined")',
    ),
]


@pytest.mark.parametrize(("spec", "words"), BASELINE)
def test_baseline_forbids_what_is_known_to_lead_out_of_a_pod(
    spec: dict[str, Any], words: str
) -> None:
    assert told("baseline", LATEST, spec) == words


def test_restricted_says_all_that_a_plain_pod_lacks() -> None:
    plain = {"containers": [{"name": "a"}], "volumes": [{"name": "v", "nfs": {}}]}
    assert told("restricted", LATEST, plain) == (
        'allowPrivilegeEscalation != false (container "a" must set '
        "securityContext.allowPrivilegeEscalation=false), "
        'unrestricted capabilities (container "a" must set '
        'securityContext.capabilities.drop=["ALL"]), '
        'restricted volume types (volume "v" uses restricted volume type "nfs"), '
        'runAsNonRoot != true (pod or container "a" must set securityContext.runAsNonRoot=true), '
        'seccompProfile (pod or container "a" must set securityContext.seccompProfile.type to '
        '"RuntimeDefault" or "Localhost")'
    )
    assert told("restricted", LATEST, {"containers": [a(**SAFE)]}) == ""
    root = {"securityContext": {"runAsUser": 0}, "containers": [a(**SAFE)]}
    assert told("restricted", LATEST, root) == "runAsUser=0 (pod must not set runAsUser=0)"
    assert told("restricted", LATEST, {**root, "hostUsers": False}) == ""


def test_a_version_has_the_controls_of_its_time() -> None:
    unsafe = context(sysctls=[{"name": "net.ipv4.tcp_rmem"}])
    assert (told("baseline", 31, unsafe), told("baseline", 32, unsafe)) == (
        "forbidden sysctls (net.ipv4.tcp_rmem)",
        "",
    )
    notes = {"seccomp.security.alpha.kubernetes.io/pod": "unconfined"}
    words = 'seccompProfile (forbidden annotation {}="unconfined")'.format(*notes)
    assert told("baseline", 18, {}, notes) == told("restricted", 18, {}, notes) == words
    assert told("baseline", 19, {}, notes) == ""
    windows = {"os": {"name": "windows"}, "containers": [a(runAsNonRoot=True)]}
    assert told("restricted", 24, windows) != ""
    assert told("restricted", 25, windows) == ""


def test_labels_that_say_nothing_demand_the_most_and_warn_of_nothing() -> None:
    prefix = "pod-security.kubernetes.io"
    assert policy_of({"a": "b"}).enforce == LevelVersion()
    policy = policy_of({f"{prefix}/enforce": "baseline", f"{prefix}/enforce-version": "v1.20"})
    assert str(policy.enforce) == str(policy.warn) == "baseline:v1.20"
    assert str(policy.audit) == "privileged:latest"
    policy = policy_of({f"{prefix}/enforce": "high", f"{prefix}/warn-version": "1.2"})
    assert (policy.enforce.level, policy.warn.level) == ("restricted", "privileged")
    assert list(map(str, policy.faults)) == [
        f'metadata.labels[{prefix}/enforce]: Invalid value: "high": must be one of privileged, '
        "baseline, restricted",
        f'metadata.labels[{prefix}/warn-version]: Invalid value: "1.2": must be "latest" or "v1.x"',
    ]
