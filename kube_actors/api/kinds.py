"""Registry of API kinds (the REST mapper): their names, scope, verbs and subresources.

``Kinds`` is immutable. It resolves a kind from a request path, from an object's ``apiVersion`` and
``kind``, or from a name that a user typed. Adding a custom kind returns a new registry.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any, Literal

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import builtin_kinds as kinds_builtin

Propagation = Literal["Foreground", "Background", "Orphan"]
"""How a deletion treats the object's dependents."""

Object = dict[str, Any]

# The package of a group's types in the published schemas, if it is not the first label of the group
# name.
CORE_EVENT_FIELDS = {
    "note": "message",
    "regarding": "involvedObject",
    "reportingController": "reportingComponent",
    "deprecatedSource": "source",
    "deprecatedFirstTimestamp": "firstTimestamp",
    "deprecatedLastTimestamp": "lastTimestamp",
    "deprecatedCount": "count",
}
"""The fields of an Event of events.k8s.io that have another name in the core group."""
_PACKAGES = {
    "": "io.k8s.api.core",
    "apiextensions.k8s.io": "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions",
    "apiregistration.k8s.io": "io.k8s.kube-aggregator.pkg.apis.apiregistration",
}


class UnknownKind(LookupError):
    """Raised when no API kind has the requested name; the attribute ``text`` holds that name."""

    def __init__(self, text: str) -> None:
        super().__init__(f"the server doesn't have a resource type {text!r}")
        self.text = text


@frozen(kw_only=True)
class Subresource:
    """Describes a subresource such as ``scale``: its verbs, and the API kind of its body."""

    name: str
    group: str
    version: str
    kind: str
    verbs: tuple[str, ...]

    @property
    def api_version(self) -> str:
        """The ``apiVersion`` of the subresource's body, which may differ from its parent's."""
        return f"{self.group}/{self.version}" if self.group else self.version


class Definition(Mapping[str, Any]):
    """The OpenAPI schema of one version of a custom resource, loaded on first access.

    ``derived`` is a cache for anything compiled from the schema, and lives as long as this object.
    """

    def __init__(self, load: Callable[[], Mapping[str, Any]]) -> None:
        self._load = load
        self.derived: dict[str, Any] = {}

    @cached_property
    def tree(self) -> Mapping[str, Any]:
        """The OpenAPI schema as a JSON object, loaded on first access."""
        return self._load()

    def __getitem__(self, key: str) -> Any:
        return self.tree[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self.tree)

    def __len__(self) -> int:
        return len(self.tree)


def _definition(schema: Mapping[str, Any] | None) -> Definition | None:
    return (
        schema if schema is None or isinstance(schema, Definition) else Definition(lambda: schema)
    )


@frozen(kw_only=True)
class ScalePaths:
    """The fields of a custom resource that its scale subresource reads and writes.

    Each is a path from the object's root: to the desired replicas, the current replicas and the
    label selector. ``selector`` is empty if the CRD defines none.
    """

    spec: tuple[str, ...]
    status: tuple[str, ...]
    selector: tuple[str, ...] = ()


@frozen(kw_only=True, eq=False)
class Custom:
    """The details that a custom kind takes from its CustomResourceDefinition, for one version.

    ``name`` is the CRD's name. ``schemas`` holds the schema of every version, served or not, by API
    version. ``conversion`` holds the conversion webhook's ``clientConfig`` and
    ``conversionReviewVersions``, and is empty if there is no such webhook. ``selectable`` holds the
    paths of the ``selectableFields`` without their leading dot. ``terminating`` is true while the
    CRD is being deleted; no object can be created then.
    """

    name: str
    list_kind: str
    schemas: Mapping[str, Definition] = attrs.field(repr=False)
    columns: tuple[Mapping[str, Any], ...] = ()
    selectable: tuple[str, ...] = ()
    scale: ScalePaths | None = None
    warnings: tuple[str, ...] = ()
    conversion: Mapping[str, Any] = attrs.field(factory=dict)
    terminating: bool = False


@frozen(kw_only=True, cache_hash=True)
class Kind:
    """Describes one API kind at one version: its names, scope, verbs, subresources and schema.

    ``schema`` names its definition in the schema data. A custom kind carries its own schema in
    ``definition``, and its ``schema`` name is unique to that definition. ``storage`` is the API
    version in which its objects are stored, if that is another one.
    """

    group: str
    version: str
    kind: str
    plural: str
    singular: str
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    namespaced: bool = True
    verbs: tuple[str, ...] = kinds_builtin.ALL_VERBS
    subresources: tuple[str, ...] = ()
    schema: str = ""
    storage: str = ""
    definition: Definition | None = attrs.field(
        default=None, eq=False, repr=False, converter=_definition
    )
    custom: Custom | None = attrs.field(default=None, eq=False, repr=False)

    @cached_property
    def api_version(self) -> str:
        """The kind's ``apiVersion``: ``group/version``, or just ``v1`` for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def root_path(self) -> str:
        """The URL prefix of the kind's group version, such as ``/api/v1`` or ``/apis/apps/v1``."""
        return f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"

    @property
    def qualified(self) -> str:
        """The resource's full name, ``plural.version.group``; only the plural in the core group."""
        return f"{self.plural}.{self.version}.{self.group}" if self.group else self.plural

    @property
    def list_kind(self) -> str:
        """The name of the list kind, such as ``PodList``."""
        return self.custom.list_kind if self.custom else self.kind + "List"

    @property
    def offered_verbs(self) -> tuple[str, ...]:
        """The verbs that discovery lists; a terminating CRD allows no create, update or patch."""
        if self.custom is not None and self.custom.terminating:
            return kinds_builtin.TERMINATING_VERBS
        return self.verbs

    @cached_property
    def group_resource(self) -> str:
        """The resource's name qualified by its API group, such as ``deployments.apps``."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @cached_property
    def storage_api_version(self) -> str:
        """The API version in which objects are stored."""
        return self.storage or self.api_version

    @cached_property
    def has_status(self) -> bool:
        """True if the kind has a status subresource."""
        return "status" in self.subresources

    @property
    def status_keeps_metadata(self) -> bool:
        """True if a write to the status subresource cannot change any metadata."""
        return self.definition is not None or self.kind in kinds_builtin.STATUS_KEEPS_METADATA

    @property
    def answers_deleted(self) -> bool:
        """True if the response to a completed DELETE is the deleted object instead of a Status."""
        return self.plural in kinds_builtin.ANSWERS_DELETED.get(self.group, ())

    def subresource(self, name: str) -> Subresource | None:
        """Return the subresource ``name``, or None if this kind has none of that name."""
        return self._subresources.get(name)

    @cached_property
    def _subresources(self) -> dict[str, Subresource]:
        return {name: self._subresource(name) for name in self.subresources}

    def _subresource(self, name: str) -> Subresource:
        given = kinds_builtin.SUBRESOURCES.get(name)
        if name == "proxy" and self.plural != "pods":
            given = (
                self.group,
                self.version,
                f"{self.kind}ProxyOptions",
                given[3] if given else (),
            )
        if given is None:
            allowed = ("update",) if name == "finalize" else ("get", "patch", "update")
            given = (self.group, self.version, self.kind, allowed)
        group, version, kind, verbs = given
        return Subresource(name=name, group=group, version=version, kind=kind, verbs=verbs)


@frozen
class Group:
    """An API group and its served versions, the preferred one first."""

    name: str
    versions: tuple[str, ...]

    @property
    def preferred(self) -> str:
        """The version that a client uses by default."""
        return self.versions[0]

    def api_version(self, version: str) -> str:
        """Return the ``apiVersion`` string for a version of this group, such as ``apps/v1``."""
        return f"{self.name}/{version}" if self.name else version


class Kinds:
    """An immutable registry of kinds, in order of preference.

    ``served`` holds group versions that discovery lists even if they have no kind. ``stale`` holds
    the API versions whose discovery failed, so their kinds may be missing.
    """

    def __init__(
        self,
        kinds: Iterable[Kind],
        served: Iterable[tuple[str, str]] = (),
        stale: Iterable[str] = (),
    ) -> None:
        self.stale = tuple(stale)
        self._kinds = tuple(kinds)
        self._served = tuple(served)

    @cached_property
    def _resources(self) -> dict[tuple[str, str, str], Kind]:
        return {(kind.group, kind.version, kind.plural): kind for kind in self._kinds}

    @cached_property
    def _names(self) -> dict[tuple[str, str], Kind]:
        return {(kind.api_version, kind.kind): kind for kind in self._kinds}

    @cached_property
    def _words(self) -> dict[str, Kind]:
        words: dict[str, Kind] = {}
        for kind in self._kinds:
            names = (kind.plural, kind.singular, kind.kind.lower(), kind.kind)
            for name in names:
                suffixes = [f".{kind.version}.{kind.group}".rstrip("."), f".{kind.group}", ""]
                for suffix in suffixes if kind.group else ["", f".{kind.version}"]:
                    words.setdefault(name + suffix, kind)
        for kind in self._kinds:
            for short in kind.short_names:
                words.setdefault(short, kind)
        return words

    def all(self) -> tuple[Kind, ...]:
        """Return every kind at every version, in order of preference."""
        return self._kinds

    def by_resource(self, group: str, version: str, plural: str) -> Kind | None:
        """Return the kind that a request path names, None if it is not served."""
        return self._resources.get((group, version, plural))

    def by_kind(self, api_version: str, kind: str) -> Kind | None:
        """Return the kind that an object names, None if it is not served."""
        return self._names.get((api_version, kind))

    def find(self, text: str) -> Kind:
        """Resolve a kind from a name that a user typed. Raises UnknownKind.

        Accepts what kubectl does: plural, singular, short name or kind in any case, with or
        without ``.group`` or ``.version.group``; also ``apps/v1/Deployment``.
        """
        word = text.strip()
        found = self._words.get(word) or self._words.get(word.lower())
        if found is None and "/" in word:
            api_version, _, kind = word.rpartition("/")
            found = self.by_kind(api_version, kind)
            if found is None:
                group, _, version = api_version.rpartition("/")
                found = self.by_resource(group, version, kind)
        if found is None:
            raise UnknownKind(text)
        return found

    def of(self, obj: Mapping[str, Any]) -> Kind:
        """Return the kind named by an object's ``apiVersion`` and ``kind``. Raises UnknownKind."""
        api_version, kind = obj.get("apiVersion"), obj.get("kind")
        found = self._names.get((str(api_version), str(kind)))
        if found is None:
            raise UnknownKind(f"{kind}.{api_version}")
        return found

    def in_group_version(self, group: str, version: str) -> tuple[Kind, ...]:
        """Return the kinds of one group version, by plural name."""
        return self._members.get((group, version), ())

    @cached_property
    def _members(self) -> dict[tuple[str, str], tuple[Kind, ...]]:
        found: dict[tuple[str, str], list[Kind]] = {}
        for kind in sorted(self._kinds, key=lambda kind: kind.plural):
            found.setdefault((kind.group, kind.version), []).append(kind)
        return {place: tuple(members) for place, members in found.items()}

    def preferred(self, kind: Kind) -> Kind:
        """Return the ``Kind`` that serves the same resource at the group's preferred version."""
        for other in self._kinds:
            if (other.group, other.plural) == (kind.group, kind.plural):
                return other
        return kind

    def storage(self, kind: Kind) -> Kind:
        """Return the ``Kind`` at the storage version of ``kind``, which may be ``kind`` itself.

        A kind may be stored at a version that is not served.
        """
        if kind.custom is None or not kind.storage:
            name = (kind.storage_api_version, kind.kind)
            return self.by_kind(*name) or BETA.by_kind(*name) or kind
        return attrs.evolve(
            kind,
            version=kind.storage.rpartition("/")[2],
            storage="",
            definition=kind.custom.schemas[kind.storage],
        )

    def equivalents(self, kind: Kind) -> tuple[Kind, ...]:
        """Return the kinds in other versions or groups that serve the same stored objects."""
        return tuple(each for each in self._equals.get(_stored_as(kind), ()) if each != kind)

    @cached_property
    def _equals(self) -> dict[tuple[str, str], list[Kind]]:
        found: dict[tuple[str, str], list[Kind]] = {}
        for kind in self._kinds:
            found.setdefault(_stored_as(kind), []).append(kind)
        return found

    @cached_property
    def _groups(self) -> tuple[Group, ...]:
        versions: dict[str, dict[str, None]] = {}
        for group, version in (*((k.group, k.version) for k in self._kinds), *self._served):
            versions.setdefault(group, {})[version] = None
        return tuple(Group(name, tuple(found)) for name, found in versions.items())

    def groups(self) -> tuple[Group, ...]:
        """Return the groups in the order discovery lists them, the core group ("") first."""
        return self._groups

    def with_kind(self, kind: Kind) -> "Kinds":
        """Return a new registry with ``kind`` added.

        It replaces any existing kind of the same group, version and plural.
        """
        return self.with_kinds((kind,))

    def with_kinds(self, kinds: Iterable[Kind]) -> "Kinds":
        """Return a new registry with the given kinds added.

        Each replaces any existing kind of the same group, version and plural.
        """
        new = tuple(kinds)
        taken = {(kind.group, kind.version, kind.plural) for kind in new}
        old = (k for k in self._kinds if (k.group, k.version, k.plural) not in taken)
        return Kinds((*old, *new))

    def without(self, group: str, plural: str) -> "Kinds":
        """Return a registry that lacks this resource in all its versions."""
        return Kinds(k for k in self._kinds if (k.group, k.plural) != (group, plural))


def _stored_as(kind: Kind) -> tuple[str, str]:
    return kind.storage_api_version.rpartition("/")[0], kind.plural


def schema_name(group: str, version: str, kind: str) -> str:
    """Return the published name of a built-in type: ``io.k8s.api.apps.v1.Deployment``."""
    package = _PACKAGES.get(group) or "io.k8s.api." + group.split(".", 1)[0]
    return f"{package}.{version}.{kind}"


def subresource_kind(group: str, kind: str) -> Kind:
    """Describe a built-in ``v1`` kind that is only the body of a subresource, such as Eviction."""
    return _kind(group, "v1", kinds_builtin.Row(kind))


def _kind(group: str, version: str, row: kinds_builtin.Row) -> Kind:
    return Kind(
        group=group,
        version=version,
        kind=row.kind,
        plural=row.plural or row.kind.lower() + "s",
        singular=row.kind.lower(),
        short_names=row.short_names,
        categories=row.categories,
        namespaced=row.namespaced,
        verbs=row.verbs,
        subresources=row.subresources,
        schema=schema_name(group, version, row.kind),
        storage=row.storage,
        definition=row.schema,
    )


BUILTIN = Kinds(
    _kind(group, version, row) for group, version, rows in kinds_builtin.GROUPS for row in rows
)
BETA = Kinds(
    _kind(group, version, row) for group, version, rows in kinds_builtin.BETA_GROUPS for row in rows
)
