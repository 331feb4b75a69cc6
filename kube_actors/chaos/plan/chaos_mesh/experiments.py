"""Translates the ``spec`` of each kind of Chaos Mesh experiment into faults."""

import base64
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from kube_actors import faults
from kube_actors.chaos.plan.chaos_mesh.fields import Fields
from kube_actors.chaos.plan.chaos_mesh.selectors import pod_selector
from kube_actors.faults import Fault
from kube_actors.serialization import Malformed, shown

_RANDOM: Final = {"loss": faults.Loss, "duplicate": faults.Duplicate, "corrupt": faults.Corrupt}
_NETEM: Final = ("delay", *_RANDOM, "rate")
_DIRECTIONS: Final = {"to": "out", "from": "in", "both": "both"}
_PREFIXES: Final = {"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12}
_WHOLE_POD: Final = "the fault can only apply to all containers of the pod"


def experiment_faults(kind: str, spec: Fields, namespace: str) -> tuple[Fault, ...]:
    """Translate the ``spec`` of a Chaos Mesh experiment into faults that begin at the same time."""
    spec.reject("remoteCluster", "an experiment can only run in the cluster under test")
    try:
        return tuple(KINDS[kind](spec, pod_selector(spec, namespace), namespace))
    except Malformed as error:
        if error.path.startswith(spec.path):
            raise
        raise spec.error("", f"the resulting fault is invalid: {error}") from None


def _pod(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    action = spec.choice("action", ("pod-kill", "pod-failure", "container-kill"))
    grace_s, containers = spec.take("gracePeriod", int, 0), spec.strings("containerNames")
    if action == "pod-kill":
        yield faults.PodKill(pods, grace_s)
    elif action == "pod-failure":
        yield faults.PodFailure(pods)
    elif not containers:
        raise spec.error("containerNames", "container-kill needs at least one name")
    else:
        yield from (faults.ContainerExit(pods, container=name) for name in containers)


def _network(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    action = spec.choice("action", ("partition", "netem", "delay", *_RANDOM, "bandwidth"))
    direction = _DIRECTIONS[spec.choice("direction", _DIRECTIONS, "to")]
    peers = [pod_selector(spec.child("target"), namespace)] if "target" in spec else []
    for name in ("device", "targetDevice"):
        spec.choice(name, ("eth0",), "eth0")
    if spec.strings("externalTargets"):
        problem = "pods of the test cluster cannot reach anything outside it"
        remedy = "run the external server as a pod, and select that pod in the field `target`"
        raise spec.error("externalTargets", f"{problem}; {remedy}")
    link: dict[str, Any] = {"direction": direction, "peers": peers}
    if action == "bandwidth":
        bandwidth = spec.child("bandwidth")
        for name in ("peakrate", "minburst"):
            bandwidth.reject(name, "bursts are not simulated")
        bandwidth.skip("limit", "buffer")  # Chaos Mesh requires these two.
        spec.warn(
            "bandwidth",
            "only the bandwidth's `rate` applies; bursts and the limit on the queue are ignored",
        )
        yield faults.Bandwidth(pods, _bytes_per_s(bandwidth), **link)
    elif action != "partition":
        yield from _netem(spec, action, pods, link)
    elif peers or (pods.startswith("1 of") and direction != "in"):
        groups = [*peers, pods] if direction == "in" else [pods, *peers]
        yield faults.Partition(groups, one_way=direction != "both")
    else:
        # Chaos Mesh also cuts these pods off from each other, unlike one side of a partition.
        yield faults.Loss(pods, 1.0, **link)


def _netem(spec: Fields, action: str, pods: str, link: dict[str, Any]) -> Iterator[Fault]:
    if not (names := [name for name in _NETEM if name in spec or name == action]):
        raise spec.error("action", f"netem needs one of {', '.join(_NETEM)}")
    for name in names:
        details = _uncorrelated(spec.child(name))
        if name in _RANDOM:
            yield _RANDOM[name](pods, details.share(name), **link)
        elif name == "rate":
            yield faults.Bandwidth(pods, _bytes_per_s(details), **link)
        else:
            # netem's jitter can both shorten and lengthen the delay.
            latency_s, jitter_s = details.seconds("latency"), details.seconds("jitter", 0.0)
            least_s = round(max(latency_s - jitter_s, 0.0), 9)
            yield faults.Delay(pods, least_s, round(latency_s + jitter_s - least_s, 9), **link)
            if "reorder" in details:
                reorder = _uncorrelated(details.child("reorder"))
                if reorder.take("gap", int, 0) > 1:
                    reorder.reject("gap", "any packet may be reordered here")
                yield faults.Reorder(pods, reorder.share("reorder"), **link)


def _uncorrelated(details: Fields) -> Fields:
    if details.share("correlation", 0):
        details.reject("correlation", "each packet is affected independently here")
    return details


def _bytes_per_s(details: Fields) -> float:
    """Read a Chaos Mesh bandwidth limit, in the units of tc(8): ``bps`` means bytes per second."""
    text = details.take("rate", str)
    if not (found := re.fullmatch(r"([0-9]{1,15}) *([kmgt]?)(bit|bps)", text.strip().lower())):
        raise details.error("rate", f"expected a rate such as 1mbps or 8mbit, got {shown(text)}")
    return int(found[1]) * _PREFIXES[found[2]] / (8 if found[3] == "bit" else 1)


def _time(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    spec.reject("containerNames", _WHOLE_POD)
    if set(spec.strings("clockIds")) - {"CLOCK_REALTIME"}:
        raise spec.error("clockIds", "only CLOCK_REALTIME can be shifted")
    yield faults.ClockSkew(pods, spec.seconds("timeOffset", signed=True))


def _dns(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    spec.reject("containerNames", _WHOLE_POD)
    actions = {"error": faults.DnsError, "random": faults.DnsRandom}
    yield actions[spec.choice("action", actions)](pods, spec.strings("patterns"))


def _http(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    if "tls" in spec:
        raise spec.error("tls", "HTTP faults can be injected only into unencrypted HTTP")
    filters: dict[str, Any] = {
        "direction": "both",
        "phase": spec.choice("target", ("Request", "Response")).lower(),
        "port": spec.take("port", int),
        "method": spec.take("method", str, "").upper(),
        "path": spec.take("path", str, "*"),
        "request_headers": _joined(spec, "request_headers", ": "),
    }
    is_request = filters["phase"] == "request"
    if is_request:
        _inapplicable(spec, "Response", "code", "response_headers")
    else:
        filters["code"] = spec.take("code", int, 0)
        filters["response_headers"] = _joined(spec, "response_headers", ": ")
    found: list[Fault] = []
    if "delay" in spec:
        found.append(faults.HttpDelay(pods, spec.seconds("delay"), **filters))
    if "replace" in spec:
        changes = _replacements(spec.child("replace"), is_request)
        found.append(faults.HttpReplace(pods, **changes, **filters))
    if "patch" in spec:
        found.append(faults.HttpPatch(pods, **_patches(spec.child("patch"), is_request), **filters))
    if spec.take("abort", bool, False):
        # Chaos Mesh applies the abort first, so the other actions never happen.
        found = [faults.HttpAbort(pods, **filters)]
    if not found:
        raise spec.error("", "an HTTPChaos needs one of abort, delay, replace, patch")
    yield from found


def _inapplicable(fields: Fields, target: str, *names: str) -> None:
    for name in names:
        fields.reject(name, f"it has no effect unless target is {target}")


def _joined(fields: Fields, name: str, separator: str) -> list[str]:
    return list(map(separator.join, fields.mapping(name).items()))


def _replacements(replace: Fields, is_request: bool) -> dict[str, Any]:
    encoded = "".join(replace.take("body", str, "").splitlines())
    try:
        body = base64.b64decode(encoded, validate=True).decode()
    except ValueError:
        raise replace.error("body", "expected UTF-8 text in base64") from None
    changes = {"body": body, "headers": _joined(replace, "headers", ": ")}
    if not is_request:
        _inapplicable(replace, "Request", "method", "path", "queries")
        return {**changes, "new_code": replace.take("code", int, 0)}
    _inapplicable(replace, "Response", "code")
    return {
        **changes,
        "new_method": replace.take("method", str, "").upper(),
        "new_path": replace.take("path", str, ""),
        "queries": _joined(replace, "queries", "="),
    }


def _patches(patch: Fields, is_request: bool) -> dict[str, Any]:
    changes: dict[str, Any] = {"headers": list(_pairs(patch, "headers", ": "))}
    if is_request:
        changes["queries"] = list(_pairs(patch, "queries", "="))
    else:
        _inapplicable(patch, "Request", "queries")
    if "body" in patch:
        body = patch.child("body")
        body.choice("type", ("JSON",))
        changes["body"] = body.take("value", str)
    return changes


def _pairs(fields: Fields, name: str, separator: str) -> Iterator[str]:
    for pair in fields.take(name, list, []):
        match pair:
            case [str(), str()]:
                yield separator.join(pair)
            case _:
                raise fields.error(name, f"expected [name, value], got {shown(pair)}")


def _io(spec: Fields, pods: str, namespace: str) -> Iterator[Fault]:
    action = spec.choice("action", ("latency", "fault", "attrOverride", "mistake"))
    kind: type[faults.IoFault]
    arguments: tuple[Any, ...]
    if action == "latency":
        kind, arguments = faults.IoDelay, (spec.seconds("delay"),)
    elif action == "fault":
        kind, arguments = faults.IoError, (spec.take("errno", int),)
    elif action == "attrOverride":
        kind, arguments = faults.IoAttributes, (list(_attributes(spec.child("attr"))),)
    else:
        mistake = spec.child("mistake")
        limits = [mistake.take(name, int, 1) for name in ("maxOccurrences", "maxLength")]
        kind, arguments = faults.IoMistake, (mistake.choice("filling", ("zero", "random")), *limits)
    filters: dict[str, Any] = {
        "volume": spec.take("volumePath", str),
        "path": spec.take("path", str, "*"),
        "methods": _io_methods(spec, kind(pods, *arguments).possible_methods),
        "probability": spec.share("percent", 100),
    }
    for container in spec.strings("containerNames") or [""]:
        yield kind(pods, *arguments, container=container, **filters)


def _io_methods(spec: Fields, possible: tuple[str, ...]) -> list[str]:
    methods = [method.lower() for method in spec.strings("methods")]
    if others := [method for method in methods if method not in possible]:
        problem = f"this fault cannot apply to {shown(others)}, only to {', '.join(possible)}"
        raise spec.error("methods", problem)
    return methods


def _attributes(attr: Fields) -> Iterator[str]:
    for name in ("perm", "size", "ino", "nlink", "uid", "gid"):
        if name in attr:
            yield f"{name}={attr.take(name, int)}"
    for name in ("atime", "mtime", "ctime"):
        if name in attr:
            time = attr.child(name)
            if time.take("nsec", int, 0):
                time.reject("nsec", "only whole seconds can be set")
            yield f"{name}={time.take('sec', int)}"
    attr.finish()


KINDS: Final[Mapping[str, Callable[[Fields, str, str], Iterator[Fault]]]] = {
    "PodChaos": _pod,
    "NetworkChaos": _network,
    "TimeChaos": _time,
    "DNSChaos": _dns,
    "HTTPChaos": _http,
    "IOChaos": _io,
}
