"""Hypothesis strategies for resource classes and their instances."""

import dataclasses
import enum
import itertools
from copy import deepcopy
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Literal, NewType, NotRequired, Optional
from urllib.parse import SplitResult, urlsplit
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import pydantic
from hypothesis import strategies as st
from typing_extensions import TypedDict

from kube_actors.plugins import ObjectMeta, custom_resource

Tier = enum.Enum("Tier", {"HOT": "Hot", "NONE": ""})
Level = enum.IntEnum("Level", {"LOW": 0, "HIGH": 2})
Access = enum.Flag("Access", ["READ", "WRITE"])
Policy = enum.StrEnum("Policy", {"KEEP": "Keep", "DELETE": "Delete"})
Zone = enum.Enum("Zone", {"EAST": "east", "WEST": "west"}, type=str)
Ratio = enum.Enum("Ratio", {"HALF": 0.5, "WHOLE": 1.0}, type=float)
Mode = enum.IntFlag("Mode", ["READ", "WRITE"])


class Host(str):
    __slots__ = ()

    def __str__(self):
        return f"host {self!r}"


class Port(int):
    pass


class Weight(float):
    pass


class Window(TypedDict):
    start_day: date
    note: NotRequired[str | None]


TEXT = st.text(max_size=3)
INTEGERS = st.integers(-(2**63), 2**63 - 1)
FLOATS = st.floats(allow_nan=False, allow_infinity=False)
ZONES = st.sampled_from([UTC, timezone(timedelta(hours=-3.5)), ZoneInfo("Asia/Tokyo")])
URLS = st.sampled_from(["https://example.com", "http://a:8/b?c#d"])
JSON = st.recursive(
    st.none() | st.booleans() | INTEGERS | TEXT,
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(TEXT, inner, max_size=2),
    max_leaves=3,
)
KEYS = [
    (str, TEXT),
    (int, INTEGERS),
    (UUID, st.uuids()),
    (date, st.dates()),
    (Tier, st.sampled_from(Tier)),
    (Level, st.sampled_from(Level)),
    (Policy, st.sampled_from(Policy)),
    (Zone, st.sampled_from(Zone)),
    (Mode, st.integers(0, 3).map(Mode)),
    (Host, TEXT.map(Host)),
    (Port, INTEGERS.map(Port)),
    (NewType("Name", str), TEXT),
    (Literal["a", "b"], st.sampled_from("ab")),
]
HASHABLE = [
    *KEYS,
    (bool, st.booleans()),
    (float, FLOATS),
    (bytes, st.binary(max_size=4)),
    (Decimal, st.decimals(allow_nan=False, allow_infinity=False)),
    (datetime, st.datetimes(datetime(1800, 1, 1), datetime(2200, 1, 1), timezones=ZONES)),
    (time, st.times()),
    (timedelta, st.timedeltas()),
    (Path, st.sampled_from(["", "/a/b", "../c"]).map(Path)),
    (IPv4Address, st.ip_addresses(v=4)),
    (pydantic.HttpUrl, URLS.map(pydantic.HttpUrl)),
    (pydantic.SecretStr, TEXT.map(pydantic.SecretStr)),
    (Access, st.integers(0, 3).map(Access)),
    (Ratio, st.sampled_from(Ratio)),
    (Weight, FLOATS.map(Weight)),
    (Policy | Level, st.sampled_from([*Policy, *Level])),
    (Host | Port, TEXT.map(Host) | INTEGERS.map(Port)),
    (Literal[0, 1], st.sampled_from([0, 1])),
    (Annotated[int, "a note"], INTEGERS),
    (int | str, INTEGERS | TEXT),
    (bool | float | str, st.booleans() | FLOATS | TEXT),
]
LEAVES = [
    *HASHABLE,
    (Any, JSON),
    (pydantic.JsonValue, JSON),
    (Literal["a"] | Literal["b"], st.sampled_from("ab")),
    (Literal[Tier.HOT], st.just(Tier.HOT)),
    (Literal[Policy.KEEP, Zone.EAST], st.sampled_from([Policy.KEEP, Zone.EAST])),
    (dict[Policy, Level], st.dictionaries(st.sampled_from(Policy), st.sampled_from(Level))),
    (Zone | list[Zone], st.sampled_from(Zone) | st.lists(st.sampled_from(Zone), max_size=2)),
    (dict, st.dictionaries(TEXT, JSON, max_size=2)),
    (list, st.lists(JSON, max_size=2)),
    (SplitResult, URLS.map(urlsplit)),
    (str | list[str], TEXT | st.lists(TEXT, max_size=2)),
    (Window, st.fixed_dictionaries({"start_day": st.dates()}, optional={"note": st.none() | TEXT})),
]
STYLES = ("attrs", "dataclass", "pydantic")
_numbers = itertools.count()


def make_class(style, name, fields):
    """Make a class from ``{name: (type, options)}``; the options are those of a dataclass field."""
    if style == "pydantic":
        made = {key: (hint, pydantic.Field(**options)) for key, (hint, options) in fields.items()}
        config = pydantic.ConfigDict(arbitrary_types_allowed=True)
        return pydantic.create_model(name, __config__=config, **made)
    if style == "dataclass":
        made = [(key, hint, dataclasses.field(**opts)) for key, (hint, opts) in fields.items()]
        return dataclasses.make_dataclass(name, made, kw_only=True)
    made = {
        key: attrs.field(type=hint, **{k.removeprefix("default_"): v for k, v in options.items()})
        for key, (hint, options) in fields.items()
    }
    return attrs.make_class(name, made, kw_only=True)


def resource(style, spec, status=None):
    """Declare a kind with a new name, and these types of its spec and status."""
    fields = {
        "metadata": (ObjectMeta, {}),
        "spec": (spec, {}),
        "status": ((status or spec) | None, {"default": None}),
    }
    return custom_resource("example.com/v1")(make_class(style, f"Kind{next(_numbers)}", fields))


@st.composite
def types(draw, style, depth):
    """Draw a type, and a strategy for its values."""
    shapes = ["leaf", "set", "optional", "optional", "list", "tuple", "dict", "class", "union"]
    shape = draw(st.sampled_from(shapes)) if depth else "leaf"
    if shape == "leaf":
        return draw(
            st.sampled_from([x for x in LEAVES if (style, x[0]) != ("pydantic", SplitResult)])
        )
    if shape == "set":
        (hint, values), cls = (
            draw(st.sampled_from(HASHABLE)),
            draw(st.sampled_from([set, frozenset])),
        )
        return cls[hint], st.lists(values, max_size=3).map(cls)
    if shape == "class":
        return draw(classes(style, depth - 1))
    if shape == "union":
        (one, ones), (other, others) = (draw(classes(style, depth - 1, tag)) for tag in "ab")
        return one | other, ones | others
    hint, values = draw(types(style, depth - 1))
    key, keys = draw(st.sampled_from(KEYS))
    return {
        "optional": (Optional[hint], st.none() | values),  # noqa: UP045
        "list": (list[hint], st.lists(values, max_size=2)),
        "tuple": (tuple[key, hint], st.tuples(keys, values)),
        "dict": (dict[key, hint], st.dictionaries(keys, values, max_size=2)),
    }[shape]


@st.composite
def classes(draw, style, depth, tag=""):
    """Draw a class whose fields have defaults or none, and a strategy for its instances."""
    fields, arguments = {}, {}
    for name in ("size", "keep_days", "from_")[: draw(st.integers(1, 3))]:
        hint, values = draw(types(style, depth))
        default = draw(values)
        by_factory = {"default_factory": _copier(default)}
        is_hashable = type(default).__hash__ is not None
        constant = {"default": default} if is_hashable else by_factory
        fields[name] = hint, draw(st.sampled_from([{}, constant, constant, by_factory]))
        arguments[name] = values
    if tag:
        fields["type"] = Literal[tag], {"default": tag}
    cls = make_class(style, f"Part{tag}", fields)
    return cls, st.fixed_dictionaries(arguments).map(lambda given: cls(**given))


def _copier(value):
    return lambda: deepcopy(value)


@st.composite
def resources(draw):
    """Draw a resource class, and four values for its spec or status."""
    style = draw(st.sampled_from(STYLES))
    cls, values = draw(classes(style, 2))
    return resource(style, cls), [draw(values) for _ in range(4)]


@st.composite
def catalogue(draw, style):
    """Draw a resource class with an optional field of every leaf type, and four values for it."""
    leaves = [leaf for leaf in LEAVES if (style, leaf[0]) != ("pydantic", SplitResult)]
    fields = {
        f"f{at}": (Optional[hint], {"default_factory": _copier(draw(values))})  # noqa: UP045
        for at, (hint, values) in enumerate(leaves)
    }
    cls = make_class(style, "Spec", fields)
    drawn = [{f"f{at}": draw(leaf[1]) for at, leaf in enumerate(leaves)} for _ in range(3)]
    return resource(style, cls), [
        cls(**each) for each in (drawn[0], dict.fromkeys(fields), *drawn[1:])
    ]
