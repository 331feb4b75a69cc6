"""The objects that a wait or a check is about, in the spelling of faults' targets."""

import re
from collections.abc import Iterable
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import Final

from kube_actors._base.frozen import frozen
from kube_actors._base.near_miss import closest
from kube_actors.api import Kind, Object, StatusError, UnknownKind, names
from kube_actors.api.selectors import LabelSelector, parse_label_selector
from kube_actors.client.verbs import Verbs

_TARGET: Final = re.compile(r"(?P<path>[^\[/][^\[]*(?<!/))(?:\[(?P<labels>[^\[\]]+)\])?")
_VERSION: Final = re.compile(r"v[0-9]+((alpha|beta)[0-9]+)?")
_ANY_NAMES: Final = ("rbac.authorization.k8s.io", "certificates.k8s.io")
"""The groups with kinds whose names need not be DNS names."""
_OTHER_NAMES: Final = {
    "apiservices": "[a-z0-9.-]+",
    "csidrivers": "[A-Za-z0-9.-]+",
    "events": r"[^\s,]+",
    "ipaddresses": "[a-f0-9.:]+",
    "poddisruptionbudgets": r"[^\s,=]+",
}
_FORMS: Final = "kind/name, kind/namespace/name, kind/web-* or kind[app=web]"


class _NoKind(UnknownKind, ValueError):
    """A target is one word, which may be a misspelt kind or a name without its kind."""

    def __init__(self, text: str, message: str = "") -> None:
        super().__init__(text)
        self.args = (message or text,)


@frozen
class ObjectTarget:
    """A parsed target, such as ``pod/shop/web-*``.

    Attributes:
        namespace: A name or a glob; empty for a kind without namespaces.
        name: A name or a glob.
        labels: The label selector as it was written.
    """

    text: str
    kind: Kind
    namespace: str
    name: str
    labels: str = ""
    selector: LabelSelector | None = None

    @property
    def is_one(self) -> bool:
        """True if it names one object."""
        return not (self.labels or _is_glob(self.namespace + self.name))

    @property
    def scope(self) -> str | None:
        """The namespace in which to list or watch; None for all."""
        return None if _is_glob(self.namespace) else self.namespace or None

    def matches(self, obj: Object) -> bool:
        """Test an object of the target's kind."""
        metadata = obj["metadata"]
        return (
            fnmatchcase(metadata["name"], self.name)
            and fnmatchcase(metadata.get("namespace", ""), self.namespace)
            and (self.selector is None or self.selector.matches(metadata.get("labels") or {}))
        )

    def name_of(self, obj: Object) -> str:
        """Name one of the target's objects, with its namespace if there may be several."""
        metadata = obj["metadata"]
        place = f"{metadata['namespace']}/" if _is_glob(self.namespace) else ""
        return f"{self.kind.kind.lower()}/{place}{metadata['name']}"

    def hint(self, objects: Iterable[Object]) -> str:
        """Return "; did you mean …?" if one of a kind's objects has nearly this name."""
        places: dict[str, str] = {}
        for metadata in (obj["metadata"] for obj in objects if self.is_one):
            name, namespace = metadata["name"], metadata.get("namespace", "")
            if namespace == self.namespace or name not in places:
                places[name] = f"{namespace}/{name}".lstrip("/")
        name = self.name if self.name in places else closest(self.name, places)
        return f"; did you mean '{self.kind.singular}/{places[name]}'?" if name else ""


def _is_glob(text: str) -> bool:
    return "*" in text or "?" in text


def _is_name(kind: Kind, name: str) -> bool:
    if pattern := _OTHER_NAMES.get(kind.plural):
        return re.fullmatch(pattern, name) is not None
    return kind.group in _ANY_NAMES or not names.dns1123_subdomain(name)


def split_target(text: str) -> tuple[str, str, str, str]:
    """Return a target's kind, namespace, name and labels, each "" if it has none.

    The kind may have its version, as in ``apps/v1/Deployment/web``. Raises ValueError.
    """
    found = _TARGET.fullmatch(text)
    words = found["path"].split("/") if found else [""]
    versions = [at for at, word in enumerate(words[:2]) if _VERSION.fullmatch(word)]
    # In pod/v1/web, v1 is a namespace.
    is_versioned = versions and len(words) > 2 * versions[0] + 1
    length = versions[0] + 2 if is_versioned else 1
    kind, rest = "/".join(words[:length]), words[length:]
    if not found or not all(words) or len(rest) > 2:
        raise ValueError(f"a target must be {_FORMS}, not {text!r}")
    namespace, name = ("", "", *rest)[-2:]
    return kind, namespace, name, found["labels"] or ""


def namespace_of(text: str, own: str, given: str | None) -> str | None:
    """Return a target's own namespace, or else the given one. Raises ValueError if they differ."""
    if own and given and own != given:
        raise ValueError(f"the target {text!r} is not in namespace={given!r}: give only one")
    return own or given


async def find_target(
    client: Verbs, text: str, namespace: str | None, default: str, *, is_absent: bool = False
) -> ObjectTarget:
    """Parse a target and look up its kind. Raises ValueError or UnknownKind.

    Its namespace is its own, or ``namespace``, or ``default``. As for a fault, labels after a bare
    kind select in all namespaces. A target that ``is_absent`` passes if it is misspelt, so its
    namespace is looked up.
    """
    word, own, name, labels = split_target(text)
    try:
        kind = await client.kind(word)
    except UnknownKind as error:
        if name:
            raise
        raise _NoKind(word, f"a target must be {_FORMS}: {error}") from None
    if own and not kind.namespaced:
        raise ValueError(f"the target {text!r} has a namespace, which {kind.plural} do not have")
    if own and not re.fullmatch("[a-z0-9*?-]+", own):
        raise ValueError(f"a target must be {_FORMS}, not {text!r}")
    if name and not _is_name(kind, re.sub("[*?]", "a", name)):
        raise ValueError(
            f"the target {text!r} names nothing: no {kind.singular} can have the name {name!r}; "
            "select by labels with kind[app=web]"
        )
    if namespace and names.dns1123_label(re.sub("[*?]", "a", namespace)):
        raise ValueError(f"namespace={namespace!r} names nothing: it is not a DNS label")
    if own and is_absent and not _is_glob(own):
        await _check_namespace(client, text, own, name)
    place = namespace_of(text, own, namespace) or ("*" if labels and not name else default)
    try:
        selector = parse_label_selector(labels) if labels else None
    except StatusError as error:
        raise ValueError(f"the target {text!r}: {error}") from None
    return ObjectTarget(text, kind, place if kind.namespaced else "", name or "*", labels, selector)


async def _check_namespace(client: Verbs, text: str, namespace: str, name: str) -> None:
    """Raise ValueError if a missing namespace looks misspelt, or swapped with the name."""
    with suppress(StatusError):
        known = [each["metadata"]["name"] for each in (await client.list("namespaces"))["items"]]
        meant = name if name in known else closest(namespace, known)
        if meant and namespace not in known:
            raise ValueError(
                f"the target {text!r} is kind/namespace/name, and there is no namespace "
                f"{namespace!r}; did you mean {meant!r}?"
            )
