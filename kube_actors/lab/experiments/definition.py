"""``Experiment``: parses an experiment file into one ``Point`` per combination of settings."""

import logging
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from difflib import get_close_matches
from itertools import product
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from kube_actors.campaign import parse_seeds
from kube_actors.consensus import LabError, Protocol, load_protocol
from kube_actors.faults import Entry, Schedule
from kube_actors.lab.experiments.distributions import Distribution, distribution, latencies, number
from kube_actors.lab.experiments.line_plots import VERSUS
from kube_actors.lab.experiments.metrics import CLUSTER_METRICS, DEFAULT, find_metric
from kube_actors.lab.experiments.regions import (
    check_matrix,
    check_region,
    check_selectors,
    matrix_pairs,
)
from kube_actors.lab.randomized import ROUTES, Setup, check_fault
from kube_actors.raft import RaftOptions
from kube_actors.serialization import InputError, Malformed, read_document, shown

logger = logging.getLogger(__name__)

FORMAT: Final = 1
POINTS_MAX: Final = 1000
ARRIVALS_MAX: Final = 1_000_000
DEFAULT_STORE: Final = "default"
"""The value of ``protocol`` that stands for a cluster's own store, which is no lab protocol."""
SHIPPED: Final = (
    "wan-elections",
    "timeout-range",
    "partial-partitions",
    "flexible-quorums",
    "three-protocols",
    "cluster-regions",
    "cluster-bugs",
)
"""The names of the built-in experiments."""

_SETTINGS: Final[Mapping[str, Any]] = {
    "protocol": "raft",
    "options": {},
    "nodes": 3,
    "latency_ms": 1,
    "jitter_ms": 0,
    "ordered": True,
    "disk_ms": 1,
    "cpu_ms": 0,
    "clients": 1,
    "route": "nearest",
    "reads": 0.5,
    "cas": 0,
    "keys": 10,
    "think_ms": 0,
    "rate_per_s": None,
    "timeout_ms": 1000,
    "faults": [],
    "fault_offset_ms": 0,
    "warmup_s": 2,
    "duration_s": 5,
    "window_ms": 500,
    "until_elected": False,
    "check": True,
    "cluster": False,
}
_FIELDS: Final = ("format", "title", "seeds", "sweep", "metrics", "plot", *_SETTINGS)
PLOTTED_SAMPLES: Final = {"election_cdf": "election", "latency_cdf": "latency"}

Given = dict[str, tuple[Any, str]]
"""Settings by name, or options by ``options.NAME``, each with its path in the file."""


@frozen
class ClusterSize:
    """The worker nodes of an experiment's cluster, and the replicas of its Deployment."""

    nodes: int = 3
    replicas: int = 4


@frozen
class Point:
    """One combination of the settings that an experiment varies; ``labels`` has their values.

    An experiment may measure a Kubernetes cluster on its built-in store, without a lab protocol.
    The field ``protocol`` then holds that store's options.
    """

    labels: Mapping[str, str]
    protocol: Protocol | RaftOptions
    setup: Setup
    schedule: Schedule
    fault_offset_s: Distribution
    warmup_s: float
    window_s: float
    until_elected: bool
    cluster: ClusterSize | None = None


@frozen
class Experiment:
    """A benchmark of protocols: combinations of settings, seeds, and metrics to report and plot."""

    title: str
    seeds: range
    points: tuple[Point, ...]
    metrics: tuple[str, ...]
    plot: tuple[str, ...]

    @classmethod
    def read(cls, source: str | Path, protocols: Sequence[str] = ()) -> "Experiment":
        """Read a YAML or JSON file, or a built-in experiment by name.

        If ``protocols`` are given, the experiment compares them instead of its own protocols.

        Raises:
            LabError: The experiment is invalid; the message has the file and the line.
        """
        path = Path(source)
        if source in SHIPPED:
            path = Path(__file__).parent / "shipped" / f"{source}.yaml"
        elif not path.exists():
            raise LabError(f"{source}: no such file; built-in experiments: {', '.join(SHIPPED)}")
        try:
            return read_document(path).convert(lambda data: _parse(data, path.parent, protocols))
        except InputError as error:
            raise LabError(str(error)) from error

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> "Experiment":
        """Build an experiment from a dict with the keys of an experiment file. Raises LabError.

        In the dict, ``protocol`` may also be a class, ``seeds`` a range and ``faults`` a
        ``Schedule``.
        """
        try:
            return _parse(dict(data), Path())
        except Malformed as error:
            raise LabError(str(error)) from error


@contextmanager
def _errors_at(path: str) -> Iterator[None]:
    """Convert a ValueError in the block to an error at a field path in the experiment's file."""
    try:
        yield
    except Malformed as error:
        raise Malformed(".".join(filter(None, (path, error.path))), error.text) from None
    except ValueError as error:
        raise Malformed(path, str(error)) from None


def _require_object(value: Any, path: str, known: Sequence[str] = ()) -> dict[str, Any]:
    """Return ``value`` if it is a dict, with only ``known`` keys if given. Raises Malformed."""
    if not isinstance(value, dict):
        raise Malformed(path, f"expected an object, got {shown(value)}")
    for name in value:
        if known and name not in known:
            close = get_close_matches(str(name), known, 1)
            hint = f"did you mean {close[0]}?" if close else f"known are {', '.join(known)}"
            raise Malformed(path, f"unknown field {shown(name)}; {hint}")
    return value


def _require_list(value: Any, path: str) -> Sequence[Any]:
    if not isinstance(value, list | tuple) or not value:
        raise Malformed(path, f"expected a list that is not empty, got {shown(value)}")
    return value


def _check_panel(name: Any, metrics: Sequence[str]) -> None:
    possible = (*metrics, *PLOTTED_SAMPLES)
    pair = name.split(VERSUS) if isinstance(name, str) else ()
    if name not in possible and not (len(pair) == 2 and all(one in metrics for one in pair)):
        raise Malformed(
            "plot",
            f"expected some of {', '.join(possible)}, or two of the metrics as "
            f"METRIC{VERSUS}METRIC; got {shown(name)}",
        )


def _parse(data: Any, directory: Path, protocols: Sequence[str] = ()) -> Experiment:
    """Validate an experiment's data, and build a ``Point`` for each combination of its settings.

    Protocol files are relative to ``directory``. Raises Malformed.
    """
    _require_object(data, "", _FIELDS)
    if data.get("format", FORMAT) != FORMAT:
        raise Malformed(
            "format", f"this release reads format {FORMAT}, not {shown(data['format'])}"
        )
    with _errors_at("seeds"):
        seeds = data.get("seeds", "0..9")
        seeds = seeds if isinstance(seeds, range) and seeds else parse_seeds(str(seeds))
    metrics = tuple(_require_list(data.get("metrics", DEFAULT), "metrics"))
    plot = data.get("plot", metrics[:6])
    plot = tuple(_require_list([plot] if isinstance(plot, str) else plot, "plot"))
    for index, name in enumerate(metrics):
        with _errors_at(f"metrics[{index}]"):
            find_metric(name)
    for name in plot:
        _check_panel(name, metrics)
    base = _flatten_settings({name: value for name, value in data.items() if name in _SETTINGS}, "")
    sweep = _require_object(data.get("sweep", {}), "sweep")
    if protocols:
        sources = {name: str(Path(name).absolute()) if ":" in name else name for name in protocols}
        sweep = sweep | {"protocol": {name: {"protocol": at} for name, at in sources.items()}}
    axes = [_axis(name, values) for name, values in sweep.items()]
    if (count := math.prod(map(len, axes))) > POINTS_MAX:
        raise Malformed("sweep", f"it has {count:,} combinations; the limit is {POINTS_MAX:,}")
    points = []
    settings = []
    for combination in product(*axes):
        merged = dict(base)
        for _, overrides in combination:
            merged |= overrides
        labels = {name: label for name, (label, _) in zip(sweep, combination, strict=True)}
        settings.append(_Settings(merged))
        points.append(_point(labels, settings[-1], directory))
    for index, name in enumerate(metrics):
        if name in CLUSTER_METRICS and not all(point.cluster for point in points):
            raise Malformed(f"metrics[{index}]", f"{name} needs a cluster: add cluster: true")
        if name == "split_leases" and any(isinstance(p.protocol, RaftOptions) for p in points):
            raise Malformed(
                f"metrics[{index}]",
                f"{name} is not measured on the default store, whose members' histories are not "
                "compared: remove it, or use the protocol raft",
            )
    _check_regions(points, settings)
    return Experiment(str(data.get("title") or ""), seeds, tuple(points), metrics, plot)


def _flatten_settings(settings: Any, path: str) -> Given:
    """Pair each setting with its field path, and split ``options`` into ``options.NAME`` keys."""
    prefix = f"{path}." if path else ""
    flattened = {
        name: (value, prefix + name)
        for name, value in _require_object(settings, path, [*_SETTINGS]).items()
    }
    options, options_path = flattened.pop("options", ({}, ""))
    for name, value in _require_object(options, options_path).items():
        flattened[f"options.{name}"] = (value, f"{options_path}.{name}")
    return flattened


def _axis(name: str, values: Any) -> list[tuple[str, Given]]:
    """Parse one varied setting from an experiment's ``sweep`` section.

    The entry lists the values of a setting or of a protocol option, or it names several cases, each
    with its own settings. Returns a label and the settings for each value or case.
    """
    path = f"sweep.{name}"
    if isinstance(values, dict) and values:
        return [
            (str(label), _flatten_settings(case, f"{path}.{label}"))
            for label, case in values.items()
        ]
    if name == "options":
        raise Malformed(
            path,
            "options cannot be swept as a list: name the option itself, as in pre_vote: [true, "
            "false]",
        )
    key = name if name in _SETTINGS else f"options.{name}"
    return [
        (_label(value), {key: (value, f"{path}[{index}]")})
        for index, value in enumerate(_require_list(values, path))
    ]


def _label(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else getattr(value, "__name__", str(value))


class _Settings:
    """One combination of an experiment's settings.

    ``settings[name]`` is a value, and its field path in the experiment's file.
    """

    def __init__(self, given: Given) -> None:
        self.given = given

    def __getitem__(self, name: str) -> tuple[Any, str]:
        return self.given.get(name, (_SETTINGS[name], name))

    def flag(self, name: str) -> bool:
        value, path = self[name]
        if not isinstance(value, bool):
            raise Malformed(path, f"expected true or false, got {shown(value)}")
        return value


def _require_count(value: Any, path: str, least: int, most: int) -> int:
    if type(value) is not int or not least <= value <= most:
        raise Malformed(path, f"expected an integer from {least} to {most}, got {shown(value)}")
    return value


def _point(labels: Mapping[str, str], settings: _Settings, directory: Path) -> Point:
    """Validate one combination of an experiment's settings, and return it as a ``Point``.

    Each run with these settings lasts for the warm-up plus the setting ``duration_s``.
    """
    warmup_s = number(*settings["warmup_s"], 0, 1e5, "s")
    setup = _setup(settings, warmup_s + number(*settings["duration_s"], 0.001, 1e5, "s"))
    return Point(
        labels,
        _protocol(settings, setup.nodes, directory),
        setup,
        _schedule(*settings["faults"], setup),
        distribution(*settings["fault_offset_ms"]),
        warmup_s,
        number(*settings["window_ms"], 1) / 1000,
        settings.flag("until_elected"),
        _cluster(settings, setup.nodes),
    )


def _cluster(settings: _Settings, masters: int) -> ClusterSize | None:
    """Parse the setting ``cluster``, which makes an experiment run on a Kubernetes cluster.

    Settings that would have no effect on a cluster are rejected.
    """
    given, path = settings["cluster"]
    if given is False:
        return None
    sizes = _require_object({} if given is True else given, path, ("nodes", "replicas"))
    if masters not in (1, 3, 5):
        raise Malformed(settings["nodes"][1], f"a cluster has 1, 3 or 5 masters, not {masters}")
    for name in ("cpu_ms", "cas", "keys", "until_elected", "rate_per_s"):
        if settings[name][0] != _SETTINGS[name]:
            raise Malformed(settings[name][1], "it does not apply to a cluster: remove it")
    return ClusterSize(
        **{name: _require_count(size, f"{path}.{name}", 1, 100) for name, size in sizes.items()}
    )


def _protocol(settings: _Settings, nodes: int, directory: Path) -> Protocol | RaftOptions:
    """Load the protocol and options of one combination of settings. Raises Malformed.

    Each option is first tried alone, so that an error points to that option's place in the file.
    """
    source, path = settings["protocol"]
    if source == DEFAULT_STORE:
        return _default_store(settings, nodes)
    if not isinstance(source, str | type):
        raise Malformed(path, f"expected a name or file.py:Class, got {shown(source)}")
    with _errors_at(path):
        is_file = isinstance(source, str) and ":" in source
        node = load_protocol(str(directory / str(source)) if is_file else source).node
    options = {}
    for key, (value, option_path) in settings.given.items():
        if key.startswith("options."):
            name = key.removeprefix("options.")
            options[name] = value
            path = option_path
            with _errors_at(path):
                load_protocol(node, {name: value})
    protocol = load_protocol(node, options)
    try:
        protocol.validate(nodes)
    except LabError as error:
        blamed_paths = (
            settings.given[f"options.{name}"][1] for name in options if name in str(error).split()
        )
        raise Malformed(next(blamed_paths, path), str(error)) from None
    return protocol


def _default_store(settings: _Settings, masters: int) -> RaftOptions:
    """Parse an experiment's options for the cluster's built-in store.

    Raises Malformed, naming the invalid option.
    """
    path = settings["protocol"][1]
    if settings["cluster"][0] is False:
        raise Malformed(
            path, "the default store needs a cluster: add cluster: true, or use the protocol raft"
        )
    given = {
        key.removeprefix("options."): option
        for key, option in settings.given.items()
        if key.startswith("options.")
    }
    try:
        options = RaftOptions.from_mapping({name: value for name, (value, _) in given.items()})
        options.validate(range(1, masters + 1))
        if options.allow_unsafe_quorum:  # Members whose commits differ flood each other.
            raise ValueError("allow_unsafe_quorum needs the protocol raft, which has a monitor")
    except ValueError as error:
        named = (given[word][1] for word in re.findall(r"\w+", str(error)) if word in given)
        raise Malformed(next(named, path), str(error)) from None
    return options


def _schedule(faults: Any, path: str, setup: Setup) -> Schedule:
    """Parse an experiment's faults; check that each can apply to ``setup`` and starts in time.

    A fault must start before the run ends.
    """
    entries = faults.entries if isinstance(faults, Schedule) else faults
    if not isinstance(entries, list | tuple):
        raise Malformed(path, f"expected a list of faults, got {shown(faults)}")
    checked = []
    for index, item in enumerate(entries):
        with _errors_at(f"{path}[{index}]"):
            entry = item if isinstance(item, Entry) else Entry.from_data(item)
            checked.append(entry)
            check_fault(entry, setup)
            if entry.at_s >= setup.duration_s:
                raise ValueError(f"the run ends at {setup.duration_s:g} s, before this fault")
    return Schedule(checked)


def _locations(settings: _Settings) -> tuple[list[str], list[str]]:
    """Return the region of each node and of each client; all are empty if there are no regions."""
    nodes, path = settings["nodes"]
    if isinstance(nodes, list | tuple):
        are_names = all(region and isinstance(region, str) for region in nodes)
        if not (are_names and 1 <= len(nodes) <= 64):
            raise Malformed(path, f"expected the regions of 1 to 64 nodes, got {shown(nodes)}")
    else:
        nodes = [""] * _require_count(nodes, path, 1, 64)
    clients, path = settings["clients"]
    if not isinstance(clients, dict):
        count = _require_count(clients, path, 0, 10_000)
        return list(nodes), [nodes[client % len(nodes)] for client in range(count)]
    if not nodes[0]:
        raise Malformed(path, "clients in regions need nodes in regions, as in nodes: [us, eu, eu]")
    counts = {
        name: _require_count(count, f"{path}.{name}", 0, 1000) for name, count in clients.items()
    }
    return list(nodes), [name for name, count in counts.items() for _ in range(count)]


def _check_regions(points: Sequence[Point], all_settings: Sequence[_Settings]) -> None:
    """Raise Malformed for a region that is referred to, but that no setting defines."""
    node_regions = {region for point in points for region in point.setup.regions}
    client_regions = {region for settings in all_settings for region in _locations(settings)[1]}
    pairs = {pair for settings in all_settings for pair in matrix_pairs(settings["latency_ms"][0])}
    for point, settings in zip(points, all_settings, strict=True):
        clients, path = settings["clients"]
        if isinstance(clients, dict):
            for region in clients:
                check_region(region, node_regions.union(*pairs), f"{path}.{region}")
        check_matrix(*settings["latency_ms"], point.setup.regions, node_regions | client_regions)
        for entry in point.schedule.entries:
            check_selectors(entry.fault, settings["faults"][1], node_regions)


def _rate_per_s(settings: _Settings, clients: int, duration_s: float) -> float:
    """Return the clients' request rate under open-loop load; 0 if closed-loop. Raises Malformed."""
    rate, path = settings["rate_per_s"]
    if rate is None:
        return 0.0
    rate_per_s = number(rate, path, 0.001, 100_000, "")
    if not clients:
        raise Malformed(path, "the requests need a client to come from: set clients to 1 or more")
    if settings["think_ms"][0] != 0:
        raise Malformed(
            settings["think_ms"][1], "with rate_per_s no client pauses: remove one of the two"
        )
    if (arrivals := rate_per_s * duration_s) > ARRIVALS_MAX:
        raise Malformed(
            path,
            f"a run would have {arrivals:,.0f} requests, and the limit is {ARRIVALS_MAX:,}: "
            "lower rate_per_s, warmup_s or duration_s",
        )
    return rate_per_s


def _setup(settings: _Settings, duration_s: float) -> Setup:
    """Convert one combination of an experiment's settings to a simulator ``Setup``.

    The result includes the latencies between regions, and its times are in seconds.
    """
    nodes, clients = _locations(settings)
    latency = latencies(*settings["latency_ms"], dict.fromkeys([*nodes, *clients]))
    jitter, disk = distribution(*settings["jitter_ms"]), distribution(*settings["disk_ms"])
    route, path = settings["route"]
    if route not in ROUTES:
        raise Malformed(path, f"expected one of {', '.join(ROUTES)}, got {shown(route)}")
    reads = number(*settings["reads"], 0, 1, "share")
    return Setup(
        nodes=len(nodes),
        clients=len(clients),
        duration_s=duration_s,
        link_s=lambda random, source, target: (
            latency[nodes[source - 1], nodes[target - 1]](random) + jitter(random)
        ),
        disk_s=lambda random, _: disk(random),
        client_link_s=lambda random, client, node: (
            latency[clients[client], nodes[node - 1]](random) + jitter(random)
        ),
        think_s=distribution(*settings["think_ms"]),
        cpu_s=number(*settings["cpu_ms"], 0, 1000) / 1000,
        ordered=settings.flag("ordered"),
        keys=_require_count(*settings["keys"], 1, 1_000_000),
        reads=reads,
        cas=number(*settings["cas"], 0, round(1 - reads, 9), "share"),
        timeout_s=number(*settings["timeout_ms"], 1) / 1000,
        route=route,
        regions=tuple(filter(None, nodes)),
        check=settings.flag("check"),
        rate_per_s=_rate_per_s(settings, len(clients), duration_s),
    )
