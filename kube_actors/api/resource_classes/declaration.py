"""``custom_resource``: declares a class as a kind, and derives its CustomResourceDefinition."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Any, TypeVar

from kube_actors.api.kinds import Object
from kube_actors.api.manifest import MalformedManifest, parse_manifest
from kube_actors.api.resource_classes.codec import from_invalid_object
from kube_actors.api.resource_classes.fields import fields_of, is_model
from kube_actors.api.resource_classes.generated_fields import register
from kube_actors.api.resource_classes.official import is_official, official_kind
from kube_actors.api.resource_classes.schema import schema_of
from kube_actors.api.resource_classes.writing import encode, to_data
from kube_actors.serialization import Malformed, checked

T = TypeVar("T")

_DEFINITION = "__custom_resource_definition__"


@checked
def custom_resource(
    api_version: str,
    *,
    plural: str = "",
    short_names: str | Sequence[str] = (),
    namespaced: bool = True,
) -> Callable[[type[T]], type[T]]:
    """Return a decorator that makes an attrs class, dataclass or pydantic model a custom resource.

    The class's name is the kind, and its fields (usually ``spec`` and ``status``) are the object's
    top-level fields, spelled in camelCase. Types, defaults and class docstrings become the OpenAPI
    schema. More schema keywords, such as ``minimum`` or ``x-kubernetes-validations``, go into
    a field's ``metadata={"schema": {...}}``, or pydantic's ``json_schema_extra``. A field
    ``metadata: ObjectMeta`` receives the object's metadata. With an integer ``spec.replicas``, the
    kind can be scaled.

    Args:
        api_version: The API group and version, such as "example.com/v1".
        plural: The resource's name in URLs; by default the English plural of the lower-case kind.
        short_names: Abbreviations that kubectl accepts.
        namespaced: False for a cluster-scoped resource.

    Raises:
        ValueError: ``api_version`` is not GROUP/VERSION with a dot in the group.
        TypeError: The class is of none of these kinds, or its instances could not be read back.
    """
    group, _, version = str(api_version).partition("/")
    if "." not in group or not version:
        raise ValueError(f"api_version must look like 'example.com/v1', not {api_version!r}")

    aliases = short_names.split() if isinstance(short_names, str) else list(short_names)

    def declare(cls: type[T]) -> type[T]:
        if not is_model(cls):
            raise TypeError(
                f"{cls.__name__} is not an attrs class, a dataclass or a pydantic 2 model: "
                "put @attrs.frozen or @dataclass below this"
            )
        schema = schema_of(cls, cls.__name__)
        names: Object = {"kind": cls.__name__, "plural": plural or _plural(cls.__name__.lower())}
        served: Object = {"name": version, "served": True, "storage": True}
        served["schema"] = {"openAPIV3Schema": schema}
        if "status" in schema["properties"]:
            served["subresources"] = {"status": {}}
        if _is_scalable(schema):
            paths = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
            served.setdefault("subresources", {})["scale"] = paths
        definition = {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{names['plural']}.{group}"},
            "spec": {
                "group": group,
                "names": {**names, "shortNames": aliases},
                "scope": "Namespaced" if namespaced else "Cluster",
                "versions": [served],
            },
        }
        setattr(cls, _DEFINITION, encode(definition, ""))
        register(api_version, cls.__name__, cls)
        return cls

    return declare


def _is_scalable(schema: Object) -> bool:
    spec, status = (
        schema["properties"].get(part, {}).get("properties", {}).get("replicas")
        for part in ("spec", "status")
    )
    return bool(spec) and all(each.get("type") == "integer" for each in (spec, status or spec))


@checked
def crd_of(cls: type) -> Object:
    """Return the CustomResourceDefinition of a ``custom_resource`` class, for ``client.apply``.

    Raises:
        TypeError: The class was not declared with ``custom_resource``.
    """
    definition = deepcopy(definition_of(cls))
    spec = definition["spec"]  # Of two classes for one kind, the one whose CRD is applied counts.
    register(f"{spec['group']}/{spec['versions'][0]['name']}", spec["names"]["kind"], cls)
    return definition


def definition_of(cls: type) -> Object:
    """Return a ``custom_resource`` class's CRD, which the caller must not change."""
    definition: Object | None = getattr(cls, _DEFINITION, None)
    if definition is None:
        raise TypeError(
            f"{cls!r} is not a custom resource: decorate it with @custom_resource('GROUP/VERSION')"
        )
    return definition


def resource_name(kind: str | type) -> str:
    """Return ``plural.version.group`` for a resource class, and a string unchanged."""
    if isinstance(kind, str):
        return kind
    if is_official(kind):
        if (found := official_kind(kind)) is None:
            raise TypeError(f"{kind.__name__} is not a served kind: pass a model such as V1Pod")
        return found.qualified
    spec = definition_of(kind)["spec"]
    return f"{spec['names']['plural']}.{spec['versions'][0]['name']}.{spec['group']}"


def is_resource(value: object) -> bool:
    """Check whether a value is an instance of a ``custom_resource`` class."""
    return hasattr(type(value), _DEFINITION)


def to_object(value: object) -> Any:
    """Copy a manifest as JSON data. An instance gets its class's apiVersion and kind."""
    if not is_resource(value):
        return to_data(value)
    spec = definition_of(type(value))["spec"]
    api_version = f"{spec['group']}/{spec['versions'][0]['name']}"
    header = {"apiVersion": api_version, "kind": spec["names"]["kind"]}
    return {"metadata": {}, **to_data(value), **header}


def to_objects(manifests: object) -> Iterator[Any]:
    """Convert one or more manifests like ``to_object``. A string is YAML with any number."""
    is_one = isinstance(manifests, str | Mapping) or is_model(type(manifests))
    for each in manifests if isinstance(manifests, Iterable) and not is_one else [manifests]:
        try:
            yield from parse_manifest(each) if isinstance(each, str) else [to_object(each)]
        except MalformedManifest as error:
            # The parser's message may quote a part of a Secret.
            raise ValueError(
                f"a string is not a valid manifest at line {error.line or 1}: it must be YAML "
                "objects with apiVersion, kind and metadata"
            ) from None


def has_other_status(instance: Any, stored: Object) -> bool:
    """Check whether an instance was given a status that the stored object does not have."""
    for field in (each for each in fields_of(type(instance)) if each.key == "status"):
        status = getattr(instance, field.name)
        was_read = "uid" in to_object(instance)["metadata"]
        if was_read or not (status is None or (field.default and status == field.default())):
            kept = getattr(from_invalid_object(type(instance), stored), field.name)
            with suppress(Malformed):  # As data, which lacks the computed fields.
                return bool(encode(status, "") != encode(kept, ""))
            return True
    return False


def _plural(singular: str) -> str:
    if singular.endswith(("s", "x", "z", "ch", "sh")):
        return f"{singular}es"
    if singular.endswith("y") and singular[-2:-1] not in "aeiou":
        return f"{singular[:-1]}ies"
    return f"{singular}s"
