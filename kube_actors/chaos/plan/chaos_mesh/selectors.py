"""Translates Chaos Mesh's ``mode``, ``value`` and ``selector`` into a target selector."""

import re
from collections.abc import Iterable, Iterator
from typing import Final
from urllib.parse import quote

from kube_actors.api import StatusError
from kube_actors.api.selectors import from_label_selector
from kube_actors.chaos.plan.chaos_mesh.fields import Fields
from kube_actors.faults import parse_selectors
from kube_actors.serialization import shown

_SAMPLES: Final = {
    "one": "1",
    # Sample the pods once, because an experiment does not affect pods that are created later.
    "all": "100%",
    "fixed": "at most {}",
    "fixed-percent": "{}%",
    "random-max-percent": "1-{}%",
}
_PHASES: Final = ("Pending", "Running", "Succeeded", "Failed", "Unknown")


def pod_selector(spec: Fields, namespace: str) -> str:
    """Translate a Chaos Mesh experiment's choice of pods into a kube_actors target selector.

    ``namespace`` is the namespace of the experiment object.
    """
    sample, selector = _sample(spec), spec.child("selector")
    namespaces = _names(selector, "namespaces", selector.strings("namespaces") or [namespace])
    brackets = [_labels(selector), *(f"where {condition}" for condition in _conditions(selector))]
    pods = "|".join(f"pod/{name}/*" for name in namespaces)
    pods += "".join(f"[{text}]" for text in brackets if text)
    # A list of pods overrides all other selectors.
    text = f"{sample} of {_listed(selector) or pods}"
    try:
        parse_selectors(text)
    except ValueError as error:
        raise selector.error("", str(error)) from None
    return text


def _sample(spec: Fields) -> str:
    template = _SAMPLES[spec.choice("mode", _SAMPLES)]
    if "{}" not in template:
        spec.skip("value")
        return template
    is_percentage, value = "%" in template, str(spec.take("value", object))
    pattern = r"0*(100|[1-9][0-9]?)(\.0+)?%?" if is_percentage else r"0*([1-9][0-9]{0,8})(\.0+)?"
    if not (found := re.fullmatch(pattern, value)):
        expected = "a whole percentage from 1 to 100" if is_percentage else "a count from 1"
        raise spec.error("value", f"expected {expected}, got {shown(value)}")
    return template.format(found[1])


def _names(fields: Fields, field: str, names: list[str]) -> list[str]:
    for name in names:
        if not re.fullmatch(r"[\w.*?-]+", name):
            raise fields.error(field, f"{shown(name)} is not a valid name")
    return names


def _listed(selector: Fields) -> str:
    if not (namespaces := list(map(str, selector.take("pods", dict, {})))):
        return ""
    pods = selector.child("pods")
    names = [
        f"pod/{namespace}/{name}"
        for namespace in _names(selector, "pods", namespaces)
        for name in _names(pods, namespace, pods.strings(namespace))
    ]
    if not names:
        raise selector.error("pods", "the list of pods is empty")
    return "|".join(names)


def _labels(selector: Fields) -> str:
    expressions = [
        {
            "key": expression.take("key", str),
            "operator": expression.choice("operator", ("In", "NotIn", "Exists", "DoesNotExist")),
            "values": expression.strings("values"),
        }
        for expression in selector.children("expressionSelectors")
    ]
    labels = selector.mapping("labelSelectors")
    try:
        return str(from_label_selector({"matchLabels": labels, "matchExpressions": expressions}))
    except StatusError as error:
        raise selector.error("", str(error)) from None


def _conditions(selector: Fields) -> Iterator[str]:
    for key, value in selector.mapping("fieldSelectors").items():
        yield _term(key, [value])
    for key, value in selector.mapping("annotationSelectors").items():
        yield _term(f"annotations.{key}", [value])
    if phases := selector.strings("podPhaseSelectors"):
        if not all(phase.removeprefix("!") in _PHASES for phase in phases):
            raise selector.error(
                "podPhaseSelectors",
                f"{shown(phases)} has an unknown phase; the phases are {', '.join(_PHASES)}",
            )
        wanted = [phase for phase in _PHASES if phase in phases] or _PHASES
        yield _term("status.phase", (phase for phase in wanted if f"!{phase}" not in phases))
    # The nodes that are listed are added to those that have all the labels.
    listed = [_term("spec.nodeName", nodes)] if (nodes := selector.strings("nodes")) else []
    labels = selector.mapping("nodeSelectors")
    for key, value in labels.items():
        yield " or ".join((_term(f"node.labels.{key}", [value]), *listed))
    if not labels:
        yield from listed


def _term(key: str, values: Iterable[str]) -> str:
    return f"{quote(key)}={'|'.join(map(quote, values))}"
