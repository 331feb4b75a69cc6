"""Table of the Pod Security Standards' controls, by level and version."""

from collections.abc import Callable
from functools import lru_cache

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.apiserver.admission.pod_security import host, privileges, profiles
from kube_actors.apiserver.admission.pod_security.policy import LevelVersion
from kube_actors.apiserver.admission.pod_security.violation_details import Finding

Check = Callable[[Object, Object], Finding | None]


def _but_windows(check: Check) -> Check:
    """Exempt Windows pods, for which the API does not allow setting the field."""

    def checked(metadata: Object, spec: Object) -> Finding | None:
        return None if (spec.get("os") or {}).get("name") == "windows" else check(metadata, spec)

    return checked


def _but_own_users(check: Check) -> Check:
    """Exempt pods in a user namespace, whose root is unprivileged on the host."""

    def checked(metadata: Object, spec: Object) -> Finding | None:
        return None if spec.get("hostUsers") is False else check(metadata, spec)

    return checked


@frozen
class Control:
    """One control of the Pod Security Standards, such as "no host ports".

    ``since`` maps Kubernetes minor versions to the check function that applies from that version
    on. ``instead_of`` names the baseline control that this one replaces.
    """

    name: str
    since: dict[int, Check]
    instead_of: str = ""

    def at(self, minor: int) -> Check | None:
        """Return this control's check for a minor version of the standards, or None."""
        found = [check for first, check in self.since.items() if first <= minor]
        return found[-1] if found else None


BASELINE = (
    Control("appArmorProfile", {0: profiles.app_armor}),
    Control("capabilities_baseline", {0: privileges.capabilities}),
    Control("hostNamespaces", {0: host.namespaces}),
    Control("hostPathVolumes", {0: host.paths}),
    Control("hostPorts", {0: host.ports}),
    Control("hostProbesAndHostLifecycle", {34: host.probes}),
    Control("privileged", {0: privileges.privileged}),
    Control("procMount", {0: profiles.proc_mount, 35: _but_own_users(profiles.proc_mount)}),
    Control("seLinuxOptions", {0: profiles.selinux, 31: profiles.selinux_31}),
    Control("seccompProfile_baseline", {0: profiles.seccomp_annotations, 19: profiles.seccomp}),
    Control(
        "sysctls",
        {
            0: profiles.sysctls,
            27: profiles.sysctls_27,
            29: profiles.sysctls_29,
            32: profiles.sysctls_32,
            37: profiles.sysctls_37,
        },
    ),
    Control("windowsHostProcess", {0: host.windows_processes}),
)
RESTRICTED = (
    Control(
        "allowPrivilegeEscalation",
        {8: privileges.escalation, 25: _but_windows(privileges.escalation)},
    ),
    Control(
        "capabilities_restricted",
        {22: privileges.few_capabilities, 25: _but_windows(privileges.few_capabilities)},
        "capabilities_baseline",
    ),
    Control("procMount_restricted", {35: profiles.proc_mount}, "procMount"),
    Control("restrictedVolumes", {0: host.volumes}, "hostPathVolumes"),
    Control("runAsNonRoot", {0: privileges.not_root, 35: _but_own_users(privileges.not_root)}),
    Control(
        "runAsUser", {23: privileges.not_user_zero, 35: _but_own_users(privileges.not_user_zero)}
    ),
    Control(
        "seccompProfile_restricted",
        {19: profiles.seccomp_set, 25: _but_windows(profiles.seccomp_set)},
        "seccompProfile_baseline",
    ),
)


@lru_cache(maxsize=256)
def checks(demand: LevelVersion) -> tuple[Check, ...]:
    """Return the check functions of a Pod Security level and version, in reporting order."""
    if demand.level == "privileged":
        return ()
    more = RESTRICTED if demand.level == "restricted" else ()
    replaced = {each.instead_of for each in more if each.at(demand.minor)}
    controls = [each for each in BASELINE if each.name not in replaced]
    found = (each.at(demand.minor) for each in (*controls, *more))
    return tuple(check for check in found if check is not None)


def findings(demand: LevelVersion, metadata: Object, spec: Object) -> tuple[Finding, ...]:
    """Return a pod's violations of the Pod Security level ``demand``; empty if it complies."""
    found = (check(metadata, spec) for check in checks(demand))
    return tuple(each for each in found if each is not None)
