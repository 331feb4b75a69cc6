"""The ``Fault`` base class and the catalogue in which every kind of fault is registered.

A fault is a frozen attrs class. Its docstring's first line is its meaning and its fields are its
parameters; the file format, the command line and the reference table are derived from them. Its
registration names the systems that support it, and each of those applies its ``effect``.
"""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from datetime import timedelta
from functools import cache, partial
from typing import Any, ClassVar, Final, TypeVar

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.faults.effect import NO_EFFECT, PARTS, Effect
from kube_actors.faults.selectors import parse_selectors
from kube_actors.serialization import Malformed, StrictConverter, in_unit, shown, unit_of

_CONVERTER: Final = StrictConverter(omit_defaults=True, units=True)
_TYPES: Final[Mapping[object, str]] = {float: "number", int: "integer", bool: "boolean"}
_RUN_FILE: Final = "<run_path>"
"""The module of a class in a protocol's file, which pickle cannot import and may run again."""
_SYSTEMS: Final = {
    "cluster": ("a cluster", tuple(PARTS)),
    "cluster-sim": ("the cluster simulation", tuple(PARTS)),
    "store-sim": ("the store simulation", ("process", "network", "disk")),
    "raft-sim": ("the Raft simulation", ("process", "network", "disk", "clock")),
    "lab": ("the lab", ("process", "network", "disk", "clock")),
}
"""Each system's name in messages, and the groups whose effects it applies."""
SYSTEMS: Final = tuple(_SYSTEMS)
"""The systems that inject faults of the catalogue."""


class UnsupportedFault(ValueError):
    """The cluster or simulation cannot inject this kind of fault, or not into this target."""


def about(meaning: str, least: float = -math.inf, most: float = math.inf) -> dict[str, Any]:
    """Return the attrs metadata of a fault's field: its help text and its inclusive range."""
    return {"meaning": meaning, "range": (least, most)}


def selector_tuple(value: str | Iterable[str | Iterable[str]]) -> tuple[str, ...]:
    """Convert one target selector, such as ``node/*``, or a list of them into a validated tuple.

    A nested list becomes one comma-separated selector that matches any of its items. Raises
    ValueError.
    """
    try:
        texts = tuple(
            each if isinstance(each, str) else ",".join(each)
            for each in ((value,) if isinstance(value, str) else value)
        )
    except TypeError:
        raise ValueError(
            f"a target must be a string such as 'store/1' or 'leader', not {value!r}"
        ) from None
    for text in texts:
        parse_selectors(text)
    return texts


@frozen
class Fault:
    """Base class of all faults. Constructing one with an invalid field raises ValueError."""

    _name: ClassVar[str]

    def __attrs_post_init__(self) -> None:
        for field in attrs.fields(type(self)):
            value = getattr(self, field.name)
            if field.type in (int, float) and isinstance(value, str | timedelta):
                text = value if isinstance(value, str) else f"{value.total_seconds():f}s"
                unit = unit_of(field.name, field.metadata.get("range"))
                object.__setattr__(self, field.name, value := in_unit(text, unit, field.name))
            _check_field(field, value)

    @property
    def name(self) -> str:
        """The fault's name in the catalogue."""
        return self._name

    @property
    def spec(self) -> "FaultSpec":
        """The fault's entry in the catalogue."""
        return CATALOGUE[self.name]

    def effect(self) -> Effect:
        """Return the state in which the fault keeps its targets. A one-off action has none."""
        return NO_EFFECT

    def weaker(self) -> "Fault | None":
        """Return a milder form of this fault for the shrinker to try, or None if it has none."""
        return None

    def to_data(self) -> dict[str, Any]:
        """Return JSON data that ``fault_from_data`` reads. Fields at their default are left out."""
        fields = self._fields_to_data()
        lists = {key: list(value) for key, value in fields.items() if isinstance(value, tuple)}
        return {"fault": self.name, **fields, **lists}

    def _fields_to_data(self) -> dict[str, Any]:
        return dict(_CONVERTER.write(self))

    @classmethod
    def from_fields(cls, name: str, fields: dict[str, Any]) -> "Fault":
        """Decode the fields of the fault called ``name`` from JSON data. Raises Malformed."""
        return _CONVERTER.read(cls, fields)

    def __reduce_ex__(self, protocol: Any) -> Any:
        if type(self).__module__ == _RUN_FILE:
            return fault_from_data, (self.to_data(),)
        return object.__reduce_ex__(self, protocol)

    def __str__(self) -> str:
        """Describe the fault in one line, such as ``loss node/node-2 probability=0.25``."""
        data = self.to_data()
        words = [data.pop("fault"), *data.pop("targets", ())]
        for key, value in data.items():
            words.append(f"{key}={','.join(map(str, value)) if isinstance(value, list) else value}")
        return " ".join(words)


def _check_field(field: "attrs.Attribute[Any]", value: object) -> None:
    if field.type in (str, bool) and not isinstance(value, field.type):
        raise Malformed(field.name, f"expected a {_TYPES.get(field.type, 'string')}, got {value!r}")
    if field.type not in (int, float):
        return
    if isinstance(value, bool) or not isinstance(value, int if field.type is int else int | float):
        raise Malformed(field.name, f"expected {_TYPES[field.type]}, got {value!r}")
    least, most = field.metadata.get("range", (-math.inf, math.inf))
    if not least <= value <= most:
        raise Malformed(field.name, f"must be from {least:g} to {most:g}, not {value}")


@frozen
class TargetedFault(Fault):
    """Base class of faults whose targets are chosen by selectors such as ``node/*``."""

    targets: tuple[str, ...] = attrs.field(
        converter=selector_tuple, metadata=about("Selectors of the targets.")
    )

    def __attrs_post_init__(self) -> None:
        if not self.targets:
            raise Malformed("targets", f"{self.name} needs at least one target")
        Fault.__attrs_post_init__(self)

    def weaker(self) -> Fault | None:
        """Drop the last target, unless that would empty its group."""
        *groups, last = self.targets
        rest = ",".join(selector.text for selector in parse_selectors(last)[:-1])
        return attrs.evolve(self, targets=(*groups, rest)) if rest else None


@frozen
class FieldSpec:
    """One parameter of a fault. ``type`` is number, integer, boolean, string or strings."""

    name: str
    type: str
    meaning: str
    required: bool = False
    default: Any = None

    @classmethod
    def of(cls, field: "attrs.Attribute[Any]") -> "FieldSpec":
        """Describe an attrs field."""
        required = field.default is attrs.NOTHING
        kind = "strings" if field.type == tuple[str, ...] else _TYPES.get(field.type, "string")
        default = None if required else [] if kind == "strings" else field.default
        return cls(field.name, kind, field.metadata.get("meaning", ""), required, default)


@frozen
class FaultSpec:
    """One entry of the catalogue.

    Attributes:
        group: process, network, disk, clock, pod or api; extensions add their own.
        targets: The kinds of target that support it: master, node, actor, store, pod or api.
        lasting: True if it is active until healed; False if it is over at once.
    """

    name: str
    group: str
    meaning: str
    fields: tuple[FieldSpec, ...]
    targets: tuple[str, ...]
    lasting: bool
    fault_class: type[Fault] = attrs.field(repr=False)

    def to_data(self) -> dict[str, Any]:
        """Return the entry as JSON data."""
        return {
            "name": self.name,
            "group": self.group,
            "meaning": self.meaning,
            "fields": [attrs.asdict(field) for field in self.fields],
            "targets": list(self.targets),
            "lasting": self.lasting,
        }


_SPECS: Final[dict[str, Callable[[], FaultSpec]]] = {}
_SUPPORTED: Final[dict[str, list[str]]] = {system: [] for system in _SYSTEMS}


class _Catalogue(Mapping[str, FaultSpec]):
    """Builds each entry on first use: describing all fault classes would slow every start."""

    def __getitem__(self, name: str) -> FaultSpec:
        return _SPECS[name]()

    def __iter__(self) -> Iterator[str]:
        return iter(_SPECS)

    def __len__(self) -> int:
        return len(_SPECS)


CATALOGUE: Final[Mapping[str, FaultSpec]] = _Catalogue()
"""Every kind of fault by name, in the order of registration."""

F = TypeVar("F", bound=Fault)


def add_to_catalogue(name: str, build: Callable[[], FaultSpec], systems: Collection[str]) -> None:
    """Add the entry that ``build`` returns. Raises ValueError if its name is taken."""
    if name in _SPECS:
        raise ValueError(f"there is already a fault called {name!r}")
    if unknown := [system for system in systems if system not in SYSTEMS]:
        raise ValueError(f"{name}: unknown system {unknown[0]!r}; choose from {', '.join(SYSTEMS)}")
    _SPECS[name] = cache(build)
    for system, names in _SUPPORTED.items():
        names[:] = [other for other in names if other != name] + (
            [name] if system in systems else []
        )


def supported_faults(system: str) -> tuple[str, ...]:
    """Return the names of the faults that one of the ``SYSTEMS`` injects."""
    return tuple(_SUPPORTED[system])


def register(
    name: str,
    group: str,
    targets: tuple[str, ...],
    systems: Collection[str] = (),
    *,
    lasting: bool = True,
) -> Callable[[type[F]], type[F]]:
    """Return a class decorator, to go above ``@attrs.frozen``, that registers a fault."""

    def describe(kind: type[Fault]) -> FaultSpec:
        meaning = (kind.__doc__ or "").partition("\n")[0].replace("``", "`")
        fields = sorted(attrs.fields(kind), key=lambda field: field.kw_only)
        specs = tuple(map(FieldSpec.of, fields))
        return FaultSpec(name, group, meaning, specs, targets, lasting, kind)

    def decorate(kind: type[F]) -> type[F]:
        if name in _SPECS and CATALOGUE[name].fault_class.__module__ == _RUN_FILE:
            del _SPECS[name]
        add_to_catalogue(name, partial(describe, kind), systems)
        kind._name = name
        return kind

    return decorate


def fault_from_data(data: object) -> Fault:
    """Decode ``{"fault": NAME, FIELD: VALUE, ...}``. A string may stand for a list of one string.

    Raises:
        Malformed: The name is unknown, or a field is unknown, missing or invalid.
    """
    if not isinstance(data, dict):
        raise Malformed("", f"expected an object, got {shown(data)}")
    fields = dict(data)
    name = fields.pop("fault", None)
    if not isinstance(name, str) or name not in CATALOGUE:
        problem = "it is missing" if name is None else f"unknown fault {shown(name)}"
        raise Malformed("fault", f"{problem}; the faults are {', '.join(CATALOGUE)}")
    spec = CATALOGUE[name]
    for field in spec.fields:
        if field.type == "strings" and isinstance(fields.get(field.name), str):
            fields[field.name] = [fields[field.name]]
    return spec.fault_class.from_fields(name, fields)


def require_supported(fault: Fault, supported: Collection[str], system: str) -> None:
    """Raise UnsupportedFault if the fault's name is not in ``supported``.

    ``system`` names the cluster or simulation in the error message.
    """
    if fault.name not in supported:
        raise UnsupportedFault(
            f"{system} does not support the fault {fault.name}; it supports {', '.join(supported)}"
        )


def require_system(fault: Fault, system: str) -> None:
    """Raise UnsupportedFault unless one of the ``SYSTEMS`` applies the whole of a fault."""
    title, groups = _SYSTEMS[system]
    require_supported(fault, _SUPPORTED[system], title)
    spec = fault.spec
    if spec.fault_class.__module__.startswith("kube_actors."):
        return
    effect, parts = fault.effect(), PARTS.get(spec.group, ())
    base = "LinkFault" if spec.group == "network" else "TargetedFault"
    if spec.group not in groups:
        problem = f"its group must be one of {', '.join(groups)}"
    elif not spec.lasting or base not in (kind.__name__ for kind in type(fault).__mro__):
        problem = f"it must be a lasting {base}"
    elif effect == NO_EFFECT or effect != Effect(**{p: getattr(effect, p) for p in parts}):
        problem = f"its effect() must set some of {', '.join(parts)}, and nothing else"
    elif effect.link and (effect.link.held or effect.link.stragglers or effect.link.snapshot_drop):
        problem = "only built-in faults can set held, stragglers and snapshot_drop"
    else:
        return
    raise UnsupportedFault(f"{title} cannot inject {fault.name}: {problem}")
