"""The models of the official Python client, such as ``V1ConfigMap``, as API objects.

Neither ``kubernetes`` nor ``kubernetes_asyncio`` is imported. Every release of both describes its
models with the class attributes ``attribute_map`` and ``openapi_types``.
"""

import re
import sys
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import cache
from typing import Any

from kube_actors.api.kinds import BUILTIN, Kind

_CLASS_NAME = re.compile(r"(?P<group>[A-Z][a-z]+)?V(?P<version>\d+(?:[a-z]+\d+)?)(?P<kind>\w+)")
_MICRO_TIMES = ("acquireTime", "renewTime", "pingTime", "eventTime", "lastObservedTime")
"""The fields that the API accepts only with six decimals."""


def is_official(cls: type) -> bool:
    """Check whether a class is a model of the official client."""
    return hasattr(cls, "openapi_types") and hasattr(cls, "attribute_map")


def _generated(cls: type) -> type:
    """Return the generated class that a user's class may derive from."""
    return next(each for each in cls.__mro__ if "openapi_types" in vars(each))


@cache
def official_kind(cls: type) -> Kind | None:
    """Return the kind that a model's class name stands for; None for a part, as ``V1PodSpec``."""
    if found := _CLASS_NAME.fullmatch(_generated(cls).__name__):
        for kind in BUILTIN.all():
            is_in_group = (kind.group or "core").startswith((found["group"] or "").lower())
            if is_in_group and (kind.version, kind.kind) == (f"v{found['version']}", found["kind"]):
                return kind
    return None


def without_models(value: Any, key: str = "") -> Any:
    """Copy a value, with JSON data in place of each model in it.

    A model that leaves out its ``apiVersion`` or ``kind`` gets those of its class, unless it is
    part of another model, as the claim templates of a StatefulSet are.
    """
    cls: type = type(value)
    if is_official(cls):
        fields = ((name, getattr(value, field)) for field, name in value.attribute_map.items())
        kind = None if key else official_kind(cls)
        header = {"apiVersion": kind.api_version, "kind": kind.kind} if kind else {}
        return header | {name: _field(item, name) for name, item in fields if item is not None}
    if isinstance(value, Mapping):
        return {name: without_models(item, name) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [without_models(item, "" if key == "items" else key) for item in value]
    return value


def _field(value: Any, key: str) -> Any:
    if isinstance(value, datetime):
        digits = "microseconds" if key in _MICRO_TIMES else "seconds"
        utc = value.astimezone(UTC) if value.tzinfo else value  # As the official client reads it.
        return f"{utc.replace(tzinfo=None).isoformat(timespec=digits)}Z"
    if isinstance(value, dict):
        return {name: _field(item, key) for name, item in value.items()}
    # The official client takes bytes that are in base64 already.
    return value.decode() if isinstance(value, bytes) else without_models(value, key)


def to_model(cls: Any, obj: Mapping[str, Any]) -> Any:
    """Convert JSON data to a model. Fields that the model lacks are dropped."""
    if hasattr(cls, "from_dict"):  # The models that are based on pydantic.
        return cls.from_dict(obj)
    models = sys.modules[_generated(cls).__module__.rpartition(".")[0]]

    def read(hint: str, value: Any) -> Any:
        if container := re.fullmatch(r"(?:list\[|dict[(\[]str, )(.*)[)\]]", hint):
            if isinstance(value, list):
                return [read(container[1], item) for item in value]
            return {name: read(container[1], item) for name, item in value.items()}
        if hint == "datetime":
            return datetime.fromisoformat(value)
        return to_model(getattr(models, hint), value) if hint[0].isupper() else value

    present = ((field, obj.get(name)) for field, name in cls.attribute_map.items())
    return cls(**{f: read(cls.openapi_types[f], item) for f, item in present if item is not None})
