"""Reads an operator's role from its repository, and finds the requests that the role denies."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

from attrs import evolve

from kube_actors.api import Object, StatusError
from kube_actors.api.manifest import load_manifest
from kube_actors.apiserver.auth import uncovered
from kube_actors.operators.suite import judge
from kube_actors.operators.suite.confirmation import Bug, Steps
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.record import PATIENCE_S, Call, Hold, Run, SuiteRunPlan
from kube_actors.serialization import read_text

_DIRECTORY: Final = Path("config/rbac")
_OBSERVED_S: Final = 35.0
"""The run is cut this long after the delayed call, when most tests have timed out."""
_SETTLE_S, _DEADLINE_MIN_S = 0.2, 2.0
"""A read between these times after a delayed call shows that the test is not blocked by it."""


class Role(NamedTuple):
    """The PolicyRules that the manifests in ``directory`` bind to a service account."""

    directory: str
    rules: tuple[Object, ...]


def read_role(test_directory: str) -> Role | None:
    """Read the nearest ``config/rbac`` at or above a test's directory, within its repository.

    Returns None if there is none, or if it binds no role. Raises ValueError if the files do not
    show all of the account's rights.
    """
    for parent in (Path(test_directory), *Path(test_directory).parents):
        if (parent / _DIRECTORY).is_dir():
            directory = os.path.relpath(parent / _DIRECTORY)
            rules = tuple(_bound_rules(list(_objects(Path(directory))), directory))
            return Role(directory, rules) if rules else None
        if (parent / ".git").exists():
            break
    return None


def _objects(directory: Path) -> Iterator[Object]:
    for path in sorted(directory.rglob("*.y*ml")):
        # Kustomize's own files and patches lie beside the manifests.
        if "rbac.authorization.k8s.io" in read_text(path) and path.stem != "kustomization":
            try:
                yield from (each.value for each in load_manifest(path))
            except StatusError as error:
                raise ValueError(error.message) from None


def _bound_rules(objects: Sequence[Object], directory: str) -> Iterator[Object]:
    roles = [obj for obj in objects if obj.get("kind") in ("Role", "ClusterRole")]
    for binding in objects:
        subjects = binding.get("subjects") or ()
        if not any(subject.get("kind") == "ServiceAccount" for subject in subjects):
            continue
        name = binding["roleRef"]["name"]
        named = [role for role in roles if role["metadata"]["name"] == name]
        if not named and not name.startswith(("system:auth-", "extension-apiserver-")):
            raise ValueError(f"{directory} binds the role {name!r}, which it does not define")
        for role in (*named, *_aggregated(named, roles)):
            yield from role.get("rules") or ()


def _aggregated(named: Iterable[Object], roles: Sequence[Object]) -> Iterator[Object]:
    for role in named:
        for selector in (role.get("aggregationRule") or {}).get("clusterRoleSelectors") or ():
            wanted = (selector.get("matchLabels") or {}).items()
            yield from (r for r in roles if wanted <= (r["metadata"].get("labels") or {}).items())


class Denial(NamedTuple):
    """A permission that the role lacks, such as ``create deployments.apps``.

    The test and the operator may both need it, so the request's ``fields`` tell their uses apart.
    """

    permission: str
    fields: tuple[str, ...]


def denied(run: Run, role: Role | None, senders: Mapping[Kind, bool | None]) -> dict[Denial, Call]:
    """Return the first call of a fault-free run for each thing that the role denies.

    Left out are the calls of pods, which have their real roles, and the test's, by ``senders``.
    """
    found: dict[Denial, Call] = {}
    is_allowed = cache(partial(_is_allowed, role.rules if role else ()))
    for call in run.calls if role else ():
        sender = senders.get(call.kind)
        if call.is_from_pod or call.is_from_tool or call.kind.verb == EVENT or sender is False:
            continue
        fields = call.kind.fields if sender else ()
        for verb, group, resource, name in _needs(call):
            if not is_allowed(verb, group, resource, name):
                found.setdefault(Denial(f"{verb} {resource}.{group}".rstrip("."), fields), call)
    return found


def _is_allowed(rules: Sequence[Object], verb: str, group: str, resource: str, name: str) -> bool:
    wanted = {"verbs": [verb], "apiGroups": [group], "resources": [resource]}
    return not uncovered(rules, [wanted | {"resourceNames": [name]} if name else wanted])


def confirm(
    run: Run, denial: Denial, call: Call, senders: Mapping[Kind, bool | None]
) -> Steps[Bug | None]:
    """Delay a denied call, and return a finding if that shows the operator to be its sender.

    A test that does not wait for the call may only have given it a deadline. So the test must also
    go on polling, or else the call must be of a kind that follows watch events.
    """
    hold = Hold(call.kind, PATIENCE_S, call.nth, real_max_s=0.0, min_s=_OBSERVED_S)
    probe = yield SuiteRunPlan(hold=hold)
    if not (held := probe.held) or judge.has_waited(probe, can_hang=True):
        return None
    polls = [
        each
        for each in probe.calls
        if each.kind.verb in judge.READS and each.kind != call.kind and judge.is_work(each)
        if _SETTLE_S < each.at_s - held.at_s < _DEADLINE_MIN_S
    ]
    is_reaction = senders.get(call.kind, False) or call.kind.verb == "watch"
    if not (polls or is_reaction):
        return None
    return Bug(judge.missing_permission(denial.permission), evolve(run, hit=call), (1, 1))


def _needs(call: Call) -> Iterator[tuple[str, str, str, str]]:
    """Yield the verb, group, resource and name of each authorization that a call needs."""
    verb, resource, _ = call.kind
    is_named = verb not in ("list", "watch", "deletecollection", "create") or "/" in resource
    name = call.name.rpartition("/")[2] if is_named else ""
    yield verb, call.group, resource, name
    if verb == "patch" and call.code == 201:
        yield "create", call.group, resource, name
    for group, owner in call.blocked_owners:  # Checked by OwnerReferencesPermissionEnforcement.
        yield "update", group, f"{owner}/finalizers", ""
