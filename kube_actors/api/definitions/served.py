"""The kinds that a stored CustomResourceDefinition serves."""

from collections.abc import Callable, Mapping
from functools import partial
from hashlib import sha256

import attrs
import orjson

from kube_actors.api.conditions import is_true
from kube_actors.api.definitions.versions import version_order
from kube_actors.api.kinds import Custom, Definition, Kind, Object, ScalePaths

CLEANUP = "customresourcecleanup.apiextensions.k8s.io"
"""The finalizer that keeps a CRD until all its custom resources are deleted."""


def _schema(definition: bytes, version: str) -> Object:
    for each in orjson.loads(definition)["spec"]["versions"]:
        if each["name"] == version:
            found: Object = (each.get("schema") or {}).get("openAPIV3Schema") or {}
            return found
    return {}


def served_kinds(stored: bytes) -> tuple[Kind, ...]:
    """Return one kind per served version of a CRD, the preferred version first.

    ``stored`` is the CRD's JSON. The result is empty until the CRD's names are accepted.
    """
    definition = orjson.loads(stored)
    # Equal CRDs of successive clusters get equal kinds, and so share what is cached by kind.
    spec = orjson.dumps(definition.get("spec"), option=orjson.OPT_SORT_KEYS)
    return _kinds(definition, partial(_schema, stored), sha256(spec).hexdigest()[:32])


def kinds_without_schemas(definition: Object) -> tuple[Kind, ...]:
    """Return the kinds that a CRD serves, leaving out their schemas.

    The results for two revisions of a CRD are therefore equal if only its schemas changed.
    """
    return tuple(attrs.evolve(kind, schema="") for kind in _kinds(definition, _no_schema, ""))


def _no_schema(version: str) -> Object:
    return {}


def _kinds(definition: Object, schema: Callable[[str], Object], digest: str) -> tuple[Kind, ...]:
    if not definition.get("spec"):
        return ()
    spec, status = definition["spec"], definition.get("status") or {}
    names, conditions = status.get("acceptedNames") or {}, status.get("conditions")
    if not is_true(conditions, "Established") and not is_true(conditions, "NamesAccepted"):
        return ()
    if not all(names.get(key) for key in ("plural", "singular", "kind", "listKind")):
        return ()
    group = spec["group"]
    schemas = {
        f"{group}/{each['name']}": Definition(partial(schema, each["name"]))
        for each in spec["versions"]
    }
    storage = next(each["name"] for each in spec["versions"] if each.get("storage"))
    versions = [each for each in spec["versions"] if each.get("served")]
    versions.sort(key=lambda each: version_order(each["name"]))
    return tuple(
        Kind(
            group=group,
            version=each["name"],
            kind=names["kind"],
            plural=names["plural"],
            singular=names["singular"],
            short_names=tuple(names.get("shortNames") or ()),
            categories=tuple(names.get("categories") or ()),
            namespaced=spec["scope"] == "Namespaced",
            subresources=tuple(
                name for name in ("scale", "status") if name in (each.get("subresources") or {})
            ),
            schema=f"{digest}/{each['name']}",
            storage="" if each["name"] == storage else f"{group}/{storage}",
            definition=schemas[f"{group}/{each['name']}"],
            custom=_custom(definition, each, names, schemas),
        )
        for each in versions
    )


def _custom(
    definition: Object, version: Object, names: Object, schemas: Mapping[str, Definition]
) -> Custom:
    spec = definition["spec"]
    conversion = spec.get("conversion") or {}
    scale = (version.get("subresources") or {}).get("scale")
    return Custom(
        name=definition["metadata"]["name"],
        list_kind=names["listKind"],
        schemas=schemas,
        columns=tuple(version.get("additionalPrinterColumns") or ()),
        selectable=tuple(
            each["jsonPath"].removeprefix(".") for each in version.get("selectableFields") or ()
        ),
        scale=_scale(scale) if scale else None,
        warnings=_deprecation(spec, version),
        conversion=conversion.get("webhook") or {},
        terminating=bool(definition["metadata"].get("deletionTimestamp")),
    )


def _path(text: str) -> tuple[str, ...]:
    return tuple(text.removeprefix(".").split(".")) if text else ()


def _scale(scale: Object) -> ScalePaths:
    return ScalePaths(
        spec=_path(scale["specReplicasPath"]),
        status=_path(scale["statusReplicasPath"]),
        selector=_path(scale.get("labelSelectorPath") or ""),
    )


def _deprecation(spec: Object, version: Object) -> tuple[str, ...]:
    if not version.get("deprecated"):
        return ()
    if version.get("deprecationWarning") is not None:
        return (version["deprecationWarning"],)
    kind = spec["names"]["kind"]
    text = f"{spec['group']}/{version['name']} {kind} is deprecated"
    own = version_order(version["name"])
    better = sorted(
        (version_order(each["name"]), each["name"])
        for each in spec["versions"]
        if each.get("served") and not each.get("deprecated")
    )
    if better and better[0][0] < own:
        text += f"; use {spec['group']}/{better[0][1]} {kind}"
    return (text,)
