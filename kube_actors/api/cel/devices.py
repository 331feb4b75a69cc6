"""CEL device selectors for dynamic resource allocation (``CELDeviceSelector``)."""

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from kube_actors.api.cel.admission import Expression
from kube_actors.api.cel.checking import Variable
from kube_actors.api.cel.functions import Amount, parse_version
from kube_actors.api.cel.program import Environment
from kube_actors.api.cel.types import BOOL, DYN, STRING, Struct, Type, map_of
from kube_actors.api.quantities import parse_quantity

_DEVICE = Struct(
    "kubernetes.DRADevice",
    fields={
        "driver": STRING,
        "allowMultipleAllocations": BOOL,
        "attributes": map_of(STRING, map_of(STRING, DYN)),
        "capacity": map_of(STRING, map_of(STRING, Type(Amount.cel_type))),
    },
)
_ENVIRONMENT = Environment({"device": Variable(_DEVICE)}, binds=True)


class _Domains(dict[str, dict[str, Any]]):
    """A device's attributes or capacities as a CEL map, keyed by their domain.

    Looking up an unknown domain gives an empty map, not an error.
    """

    cel_type = "map"

    def __missing__(self, domain: str) -> dict[str, Any]:
        return {}


@lru_cache(maxsize=1024)
def device_selector(text: str) -> Expression:
    """Compile a CEL device selector. A compilation error is stored in the result, not raised."""
    found = Expression.of(text, _ENVIRONMENT, (DYN,))
    if found.program is not None and found.program.type not in (BOOL, DYN):
        return Expression(
            text, None, f"must evaluate to bool or the unknown type, not {found.program.type}"
        )
    return found


def device_value(driver: str, device: Mapping[str, Any]) -> dict[str, Any]:
    """Return the value of the CEL variable ``device`` for a valid device of a ResourceSlice."""

    def by_domain(field: str, read: Callable[[Any], Any]) -> _Domains:
        found = _Domains()
        for name, each in (device.get(field) or {}).items():
            domain, _, own = name.rpartition("/")
            found.setdefault(domain or driver, {})[own] = read(each)
        return found

    return {
        "driver": driver,
        "allowMultipleAllocations": False,
        "attributes": by_domain("attributes", _attribute),
        "capacity": by_domain("capacity", lambda each: Amount(parse_quantity(each["value"]))),
    }


def _attribute(attribute: Mapping[str, Any]) -> Any:
    ((kind, value),) = attribute.items()
    return parse_version(value) if kind == "version" else value
