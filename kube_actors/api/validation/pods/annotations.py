"""Validation of well-known pod annotations (``ValidatePodSpecificAnnotations``)."""

import re

from kube_actors.api.causes import Cause, Causes, Tree, quote
from kube_actors.api.containers import containers_at
from kube_actors.api.validation.pods.mounts import relative_path

MIRROR = "kubernetes.io/config.mirror"
APP_ARMOR = "container.apparmor.security.beta.kubernetes.io/"
SECCOMP = "container.seccomp.security.alpha.kubernetes.io/"
SECCOMP_OF_POD = "seccomp.security.alpha.kubernetes.io/pod"
_COST = "controller.kubernetes.io/pod-deletion-cost"
_INTEGER = re.compile(r"0|-[0-9]{1,10}|[1-9][0-9]{0,9}")
_OWN = "localhost/"
_TYPES = {
    "runtime/default": "RuntimeDefault",
    "docker/default": "RuntimeDefault",
    "unconfined": "Unconfined",
}


def profile_of(note: str) -> Tree | None:
    """Convert a seccomp or AppArmor annotation's value to the equivalent securityContext profile.

    For example, ``runtime/default`` gives the type RuntimeDefault. An unknown value gives None.
    """
    if note.startswith(_OWN):
        return {"type": "Localhost", "localhostProfile": note.removeprefix(_OWN)}
    return {"type": _TYPES[note]} if note in _TYPES else None


def as_their_fields(notes: Tree, spec: Tree, path: str) -> Causes:
    """Check that seccomp and AppArmor annotations match their securityContext fields."""
    shared = spec.get("securityContext") or {}
    pairs = [(SECCOMP_OF_POD, shared, path, "seccompProfile")]
    for container, here in containers_at(spec, path):
        own, name = container.get("securityContext") or {}, container.get("name", "")
        pairs += [(SECCOMP + name, own, here, "seccompProfile")]
        pairs += [(APP_ARMOR + name, shared | own, here, "appArmorProfile")]
    for key, context, here, field in pairs:
        if (
            key in notes
            and field in context
            and (annotated_profile := profile_of(notes[key])) != context[field]
        ):
            alike = (
                annotated_profile is not None
                and annotated_profile["type"] == context[field]["type"]
            )
            part, what = ("localhostProfile", "profile") if alike else ("type", "type")
            noun = field.removesuffix("Profile").lower()
            detail = f"{noun} {what} in annotation and field must match"
            yield Cause.forbidden(f"{here}.securityContext.{field}.{part}", detail)


def pod_annotations(notes: Tree, spec: Tree, path: str) -> Causes:
    """Validate the mirror, deletion cost, seccomp and AppArmor annotations of a pod or template."""
    if MIRROR in notes and not spec.get("nodeName"):
        detail = "must set spec.nodeName if mirror pod annotation is set"
        yield Cause.invalid(f"{path}[{MIRROR}]", notes[MIRROR], detail)
    cost = notes.get(_COST, "0")
    if not _INTEGER.fullmatch(cost) or not -(2**31) <= int(cost) < 2**31:
        yield Cause.invalid(f"{path}[{_COST}]", cost, "must be a 32bit integer")
    known = {each.get("name") for each, _ in containers_at(spec, "")}
    for key, value in notes.items():
        if key == SECCOMP_OF_POD or key.startswith(SECCOMP):
            yield from _seccomp(value, f"{path}.{key}")
        elif key.startswith(APP_ARMOR):
            if (name := key.removeprefix(APP_ARMOR)) not in known:
                yield Cause.invalid(f"{path}[{key}]", name, "container not found")
            if value not in ("", "runtime/default", "unconfined") and not value.startswith(_OWN):
                detail = f"invalid AppArmor profile name: {quote(value)}"
                yield Cause.invalid(f"{path}[{key}]", value, detail)


def _seccomp(value: str, path: str) -> Causes:
    if value.startswith(_OWN):
        yield from relative_path(value.removeprefix(_OWN), path)
    elif value not in _TYPES:
        yield Cause.invalid(path, value, "must be a valid seccomp profile")


def annotations_update(new: Tree, old: Tree) -> Causes:
    """Validate the annotations that a pod update changes.

    The mirror pod annotation and AppArmor annotations may not be added, changed or removed.
    """
    notes, before = (each["metadata"].get("annotations") or {} for each in (new, old))
    if notes == before:
        return
    # Values that an earlier version accepted must not block every update of the pod.
    changed = {key: value for key, value in notes.items() if before.get(key) != value}
    for key in (*changed, *(key for key in before if key not in notes)):
        if key == MIRROR or key.startswith(APP_ARMOR):
            what = "mirror pod annotation" if key == MIRROR else "AppArmor annotations"
            how = "remove or update" if key in before else "add"
            yield Cause.forbidden(f"metadata.annotations[{key}]", f"may not {how} {what}")
    yield from pod_annotations(changed, new["spec"], "metadata.annotations")
