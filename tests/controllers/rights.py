"""What a controller asks of the API by its effects, held against its own role."""

from collections.abc import Iterable, Iterator
from typing import Any

from kube_actors.api import BUILTIN
from kube_actors.apiserver.auth import uncovered
from kube_actors.apiserver.bootstrap.policy.objects import policy_objects
from kube_actors.controllers.loop import (
    Controller,
    Create,
    Delete,
    DeleteAll,
    Discover,
    Effect,
    Emit,
    Fetch,
    Independent,
    Look,
    Patch,
    Put,
    Remember,
    RequeueAfter,
    Review,
    Survey,
    Together,
    Update,
)

ROLES: dict[str, list[Any]] = {}
for one in policy_objects():
    # A role of a namespace may stand in several.
    ROLES.setdefault(one["metadata"]["name"], []).extend(one.get("rules") or ())
VERBS = {
    Create: "create",
    Delete: "delete",
    DeleteAll: "deletecollection",
    Look: "list",
    Review: "create",
    Survey: "list",
    Update: "update",
}


def role_of(controller: Controller[Any]) -> Any:
    if not controller.account:
        return ROLES["system:kube-controller-manager"]
    return ROLES[f"system:controller:{controller.account}"]


def check_rights(controller: Controller[Any], effects: Iterable[Effect]) -> None:
    """Assert that the role of ``controller`` allows all that carrying out ``effects`` takes."""
    asked = list(_asked(controller, effects))
    missing = uncovered(role_of(controller), asked)
    assert not missing, f"{controller.name} asks for more than its role allows: {missing}"


def flattened(effects: Iterable[Effect]) -> Iterator[Effect]:
    """Yield the effects in order, with those of each ``Independent`` in its place."""
    for effect in effects:
        if isinstance(effect, Independent):
            for branch in effect.branches:
                yield from flattened(branch)
        else:
            yield effect


def _asked(controller: Controller[Any], effects: Iterable[Effect]) -> Iterator[dict[str, Any]]:
    updated = [BUILTIN.find(each.kind) for each in controller.watches if each.updated]
    for effect in flattened(effects):
        if isinstance(effect, Together):
            yield from _asked(controller, effect.effects)
        elif isinstance(effect, Emit):
            yield {"apiGroups": [""], "resources": ["events"], "verbs": ["create", "patch"]}
        elif isinstance(effect, Fetch) and effect.path.count("/") == 2:
            continue  # Everybody may read of a group which versions it has.
        elif isinstance(effect, Fetch | Put):
            yield _at(effect.path, "update" if isinstance(effect, Put) else "")
        elif not isinstance(effect, RequeueAfter | Remember | Discover):
            named = effect.object["kind"] if isinstance(effect, Create | Update) else effect.kind
            kind = BUILTIN.find(named)
            if isinstance(effect, Patch):
                verb = "update" if kind in updated else "patch"
            else:
                verb = VERBS[type(effect)]
            subresource = getattr(effect, "subresource", "")
            resource = f"{kind.plural}/{subresource}" if subresource else kind.plural
            named_only = {"resourceNames": [effect.name]} if isinstance(effect, Patch) else {}
            rule = {"apiGroups": [kind.group], "resources": [resource], "verbs": [verb]}
            yield {**rule, **named_only}
            if getattr(effect, "announce", None) is not None:
                yield {"apiGroups": [""], "resources": ["events"], "verbs": ["create", "patch"]}


def _at(path: str, verb: str) -> dict[str, Any]:
    """Say what a request to ``/apis/group/version/namespaces/ns/plural/name/subresource`` is."""
    _, root, *rest = path.split("/")
    group = rest.pop(0) if root == "apis" else ""
    _version, _namespaces, _namespace, plural, *place = rest
    resource = f"{plural}/{place[1]}" if len(place) > 1 else plural
    found = verb or ("get" if place else "list")
    return {"apiGroups": [group], "resources": [resource], "verbs": [found]}
