"""Draws sequences of requests about one object from a seed. Nothing here sends them."""

from copy import deepcopy
from random import Random
from typing import Any, NamedTuple

import orjson

from kube_actors.api import Object
from tests.apiserver.differential.subjects import Change, Subject
from tests.apiserver.recorded.requests import APPLY, JSON, JSON_PATCH, MERGE, OTHER_UID, STRATEGIC

STEPS = 10
_OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n", "uid": OTHER_UID}
_METADATA = [
    (["metadata", "labels", "a"], "1"),
    (["metadata", "labels", "a"], "2"),
    (["metadata", "labels", "a"], None),
    (["metadata", "annotations"], {"b": "1"}),
    (["metadata", "annotations"], None),
    (["metadata", "finalizers"], ["a.b/held"]),
    (["metadata", "finalizers"], None),
    (["metadata", "ownerReferences"], [_OWNER]),
]
_DELETE_OPTIONS = [
    {},
    *({"gracePeriodSeconds": seconds} for seconds in (0, 5)),
    *({"propagationPolicy": policy} for policy in ("Orphan", "Foreground", "Background")),
    {"preconditions": {"uid": OTHER_UID}},
    {"dryRun": ["All"]},
]
_LABEL_SELECTORS = ("", ",a=1", ",a!=1", ",a", ",!a", ",a in (1,2)")
_VERBS = (
    *("create", "generate", "replace", "replace", "merge", "merge", "strategic", "json"),
    *("apply", "apply", "apply", "get", "list", "delete", "delete all", "scale"),
)


class Step(NamedTuple):
    """One request. A ``replace`` has no body, and makes its ``change`` to the stored object."""

    verb: str
    method: str
    path: str
    query: dict[str, str]
    media: str = JSON
    body: Any = None
    change: Change | None = None

    def __str__(self) -> str:
        place, value = self.change or ([], self.body if self.method == "DELETE" else None)
        given = f"{'.'.join(map(str, place))}={orjson.dumps(value).decode()}" if place else value
        options = "".join(f" {key}={each}" for key, each in self.query.items())
        subresource = "".join(f"/{each}" for each in self.path.split("/")[2:])
        return f"{self.verb}{subresource}{options} {given or ''}"


def with_change(obj: Object, change: Change | None) -> Object:
    """Return a copy of an object with a change, or without it if its place has no parent."""
    changed = deepcopy(obj)
    if change is None:
        return changed
    (*parents, last), value = change
    try:
        parent = changed
        for key in parents:
            parent = parent[key]
        if value is None:
            del parent[last]
        else:
            parent[last] = value
    except LookupError, TypeError:
        pass
    return changed


def _partial(obj: Object, change: Change) -> Object:
    """Return the merge patch of a change, which repeats the whole of a list."""
    keys = []
    for key in change[0]:
        if isinstance(key, int):
            break
        keys.append(key)
    patch: Any = with_change(obj, change)
    for key in keys:
        patch = patch.get(key)
    for key in reversed(keys):
        patch = {key: patch}
    return patch


def draw_sequence(subject: Subject, seed: int) -> list[Step]:
    """Draw the requests about one object. Paths are relative to the kind's collection."""
    random, obj = Random(f"{subject.kind}/{seed}"), subject.object_of(seed)
    creations = ("create", "create", "apply")
    if subject.takes_dry_runs_only:
        verbs = random.choices((*creations, "generate"), k=STEPS)
        steps = [_draw_step(subject, obj, verb, random, is_first=False) for verb in verbs]
        return [each._replace(query=each.query | {"dryRun": "All"}) for each in steps]
    verbs = [random.choice(creations), *random.choices(_VERBS, k=STEPS - 1)]
    return [
        _draw_step(subject, obj, verb, random, is_first=not number)
        for number, verb in enumerate(verbs)
    ]


def _draw_step(subject: Subject, obj: Object, verb: str, random: Random, *, is_first: bool) -> Step:
    name, label = obj["metadata"]["name"], obj["metadata"]["labels"]["sequence"]
    subresources = subject.subresources
    selector = {"labelSelector": f"sequence={label}{random.choice(_LABEL_SELECTORS)}"}
    if verb == "list":
        by_name = {"fieldSelector": f"metadata.name{random.choice(('=', '!='))}{name}"}
        return Step(verb, "GET", "", selector | (by_name if random.random() < 0.3 else {}))
    if verb == "delete":
        return Step(verb, "DELETE", f"/{name}", {}, body=random.choice(_DELETE_OPTIONS))
    if verb == "delete all":
        return Step(verb, "DELETE", "", selector, body=random.choice(_DELETE_OPTIONS))

    if verb == "get":
        return Step(verb, "GET", f"/{name}{random.choice(('', '/status', '/scale'))}", {})

    query = {"fieldManager": random.choice("ab")}
    if not is_first and random.random() < 0.15:
        query["dryRun"] = "All"
    if verb == "scale" and "scale" in subresources:
        change = (["spec", "replicas"], random.choice((-1, 0, 1, 3)))
        patch = {"spec": {"replicas": change[1]}}
        if random.random() < 0.5:
            return Step("merge", "PATCH", f"/{name}/scale", query, MERGE, patch, change)
        scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": name}}
        query["force"] = random.choice(("true", "false"))
        return Step("apply", "PATCH", f"/{name}/scale", query, APPLY, scale | patch, change)

    in_fields = subject.changes
    change = random.choice(in_fields if in_fields and random.random() < 0.6 else _METADATA)
    if is_first and random.random() < 0.8:
        change = random.choice(_METADATA)
    elif random.random() < 0.08:
        change = (["unknown"], 1)
        query["fieldValidation"] = random.choice(("Strict", "Warn", "Ignore"))
    is_status = random.random() < (0.8 if change[0][0] == "status" else 0.1) and not is_first
    path = f"/{name}/status" if is_status and "status" in subresources else f"/{name}"
    body = with_change(obj, change)
    match verb:
        case "create":
            return Step(verb, "POST", "", query, JSON, body, change)
        case "generate":
            body["metadata"] |= {"name": "", "generateName": f"{label}-"}
            return Step(verb, "POST", "", query, JSON, body, change)
        case "replace":
            return Step(verb, "PUT", path, query, JSON, None, change)
        case "apply":
            query |= {"force": "true"} if random.random() < 0.5 else {}
            return Step(verb, "PATCH", path, query, APPLY, body, change)
        case "json":
            operation = {"op": "remove"} if change[1] is None else {"op": "add", "value": change[1]}
            escaped = (str(key).replace("~", "~0").replace("/", "~1") for key in change[0])
            patch = [operation | {"path": "/" + "/".join(escaped)}]
            return Step(verb, "PATCH", path, query, JSON_PATCH, patch, change)
        case "strategic":
            return Step(verb, "PATCH", path, query, STRATEGIC, _partial(obj, change), change)
        case _:
            return Step("merge", "PATCH", path, query, MERGE, _partial(obj, change), change)
