"""Ranks the sample objects that an operator may react to, and adapts them to what it watches."""

import json
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path
from typing import Any

from attrs import frozen

from kube_actors.api import Object, StatusError
from kube_actors.api.selectors import parse_label_selector
from kube_actors.operators.deployment.deployment import with_namespaces
from kube_actors.operators.discovery import made_up
from kube_actors.operators.discovery.observation import Observation, Served, Watch
from kube_actors.operators.discovery.repository import Choice, Repository, is_auxiliary
from kube_actors.operators.discovery.samples import DOCS, Sample, find_samples
from kube_actors.operators.plan import has_custom_group

_OTHER_KINDS_MAX, _MARKERS_MAX, _IN_A_ROW = 3, 6, 2
_AGE_S = 1200
_NODE = "node-1"
_SECONDARY = re.compile(r"Backup|Restore|Snapshot|Schedule|Autoscaler|Config(uration)?$")
_UNSUITABLE = re.compile(r"invalid|bad|broken|fail|assert|patch|template")
_COMMON_KEY = re.compile(
    r"\w+|(.*\.)?(kubernetes\.io|helm\.sh|prometheus\.io)/.*|count/.*|control-plane|k8s-app"
)
_NEGATIVE = re.compile("ignore|skip|exclude|disable|pause|finalizer|last-|hash|status|version")
_KEY = r"[a-z][a-z\d.-]*/[a-zA-Z][\w.-]*"
_SETTING = re.compile(rf"""(?<![\w./-])({_KEY})["']?(?:: +|=)(?:"(.*?)"|'(.*?)'|([\w.,*/-]+))""")
_COMMAND = re.compile(
    rf"""kubectl .*(?:annotate|label) .*?(["']?)({_KEY})=(".*?"|'.*?'|.+?)\1(?:[\s`]|$)"""
)
_FILTER = re.compile(r"@kopf\.[^)]*?(?:labels|annotations) *= *\{(.*?)\}", re.DOTALL)
_CRITERION = re.compile(r"""["']([\w./-]+)["']: *(?:["'](.*?)["']|kopf\.PRESENT)""")
_CONSTANT = re.compile(rf"""(?i)(?:annotation|label)[^"'\n]*(?:["'],\s*)?["']({_KEY})["']""")


@frozen
class Input:
    """Objects for the operator to act on.

    Attributes:
        main: The object to which the operator should react.
        objects: All objects, in the order in which they are applied.
        sample: The objects' origin; its path is empty if they are generated.
        supplied: The names of the objects that were added because the operator did not find them.
        wait_s: The age that the objects must reach, as for a janitor with a grace period.
    """

    main: Object
    objects: Sequence[Object]
    sample: Sample
    supplied: Sequence[str] = ()
    wait_s: int = 0

    @property
    def is_made_up(self) -> bool:
        """True if the objects were generated, rather than taken from a sample in the repository."""
        return not self.sample.path.parts

    @property
    def update(self) -> list[Object]:
        """The objects for a second test step, which changes config data or triggers a rollout.

        The list is empty if the main object is a custom resource, or must age first.
        """
        objects = () if has_custom_group(self.main) or self.wait_s else self.objects
        changed = [
            obj | {"data": obj["data"] | {"added": "Mg=="}}
            for obj in objects
            if obj["kind"] in ("ConfigMap", "Secret")
            and isinstance(obj.get("data"), dict)
            and not obj.get("immutable")
        ]
        for obj in objects:
            if not changed and obj["kind"] in ("Deployment", "StatefulSet", "DaemonSet"):
                with suppress(KeyError, TypeError):
                    template = obj["spec"]["template"]
                    annotations = (template["metadata"].get("annotations") or {}) | {"added": "2"}
                    template = with_metadata(template, annotations=annotations)
                    changed = [obj | {"spec": obj["spec"] | {"template": template}}]
        return changed

    def __str__(self) -> str:
        origin = "made up" if self.is_made_up else self.sample.path.as_posix()
        if self.is_made_up:
            origin = ", ".join([origin, *dict.fromkeys(_keys(self.main))])
        others = len(self.objects) - len(self.supplied) - 1
        text = f"{self.main['kind']}{f' and {others} more' if others else ''} ({origin})"
        if self.wait_s:
            text += f" after {self.wait_s} s"
        return f"{text} with {', '.join(self.supplied)}" if self.supplied else text


def inline(objects: Sequence[Object]) -> str:
    """Serialize objects so that they can be the value of a command-line option."""
    return " ".join(map(json.dumps, objects))


def input_options(chosen: Input, ranked: Sequence[Input]) -> Iterator[Choice]:
    """Yield the test options that apply the ``chosen`` sample objects.

    For a custom resource, the option's reason suggests testing the other kinds in ``ranked``
    separately.
    """
    kind, sample = chosen.main["kind"], chosen.sample
    is_whole = sample.is_file and chosen.objects == sample.objects
    value = sample.path.as_posix() if is_whole else inline(chosen.objects)
    reason = f"a sample of {kind}" if is_whole else str(chosen)
    if not has_custom_group(chosen.main):
        yield Choice("step", value, reason)
        if chosen.update:
            yield Choice(
                "step",
                inline(chosen.update),
                "this step updates the objects that the previous step created",
            )
        if chosen.wait_s:
            yield Choice(
                "step",
                f"wait {chosen.wait_s}s",
                (
                    "the operator acts only on objects that have existed for a while, "
                    "so the test waits"
                ),
            )
        return
    others: dict[str, str] = {}
    for other in ranked:
        if other.main["kind"] != kind and has_custom_group(other.main):
            others.setdefault(other.main["kind"], str(other))
    if others:
        reason += f"; test separately: {', '.join(islice(others.values(), _OTHER_KINDS_MAX))}"
    # Scenarios are generated from the example's first custom resource.
    index = chosen.objects.index(chosen.main)
    if chosen.supplied and any(map(has_custom_group, chosen.objects[:index])):
        yield Choice(
            "setup", inline(chosen.objects[:index]), "the example object needs these objects"
        )
        value = inline(chosen.objects[index:])
    yield Choice("example", value, reason)


class Inputs:
    """Finds and ranks a repository's sample objects for the operator; ``samples`` caches them."""

    def __init__(self, repository: Repository) -> None:
        self.repository = repository
        self.samples = cache(lambda kinds: list(find_samples(repository, kinds)))
        self._is_marker = cache(self._source_names)

    def custom(self, seen: Observation) -> list[Input]:
        """Rank the repository's sample custom resources, then objects generated from the CRDs."""
        kinds = [kind for kind in seen.kinds if kind.definition]
        kinds = [kind for kind in kinds if seen.watches_of(kind)] or kinds
        samples = self._of_kinds(kinds) + [
            Sample(Path(), [obj])
            for kind in kinds
            for obj in made_up.from_schema(kind.api_version, kind.kind, kind.definition or {})
        ]
        served = {kind[:2] for kind in kinds}
        inputs = []
        for sample in samples:
            own = [obj for obj in sample.objects if (obj["apiVersion"], obj["kind"]) in served]
            if own:
                objects = own if _installs(sample) else sample.objects
                inputs.append(fitted(own[0], objects, sample, seen))
        return _varied(sorted(inputs, key=self._rank))

    def built_in(self, seen: Observation) -> list[Input]:
        """Rank objects of the watched built-in kinds; objects with a marker come first.

        A marker is a label or an annotation that the operator's source names.
        """
        kinds = [kind for kind in seen.kinds if not kind.definition and seen.watches_of(kind)]
        kinds = [kind for kind in kinds if kind.kind != "CustomResourceDefinition"]
        watched = {kind.kind: kind.api_version for kind in kinds}
        if "Pod" in watched:
            kinds += [kind for kind in seen.kinds if kind.kind in made_up.WORKLOADS[:3]]
        marked, plain = [], []
        for sample in self._of_kinds(kinds):
            own = [obj for obj in sample.objects if any(obj["kind"] == k.kind for k in kinds)]
            main = next((obj for obj in own if any(map(self._is_marker, _keys(obj)))), None)
            main = main or next((obj for obj in own if _is_selected(obj, seen)), None)
            if main:
                marked.append(
                    fitted(main, [main] if _installs(sample) else sample.objects, sample, seen)
                )
            elif is_auxiliary(sample.path) and not _installs(sample):
                plain.append(fitted(own[0], sample.objects, sample, seen))

        def made(markers: Sequence[dict[str, str]]) -> list[Input]:
            return [each for marker in markers for each in _made_up(watched, marker, seen)]

        marked, plain = (_varied(sorted(each, key=self._rank)) for each in (marked, plain))
        single = made(self._markers)
        together = {key: text for marker in self._markers for key, text in marker.items()}
        first = [*marked[:4], *single[:1], *plain[:2], *made([{}]), *single[1:], *made([together])]
        if "Node" in watched:  # The others change a node that exists; this one joins.
            node = made_up.minimal("v1", "Node", {"labels": {"kubernetes.io/os": "linux"}})
            first.append(Input(node, [node], Sample(Path(), [])))
        if seen.polls and first:
            mains = [each.main for each in single or first[:1]]
            old = [with_metadata(obj, name=f"{made_up.NAME}-{i}") for i, obj in enumerate(mains)]
            first.append(Input(old[0], with_namespaces(old), Sample(Path(), []), wait_s=_AGE_S))
        return [*first, *marked[4:], *plain[2:]]

    def _of_kinds(self, kinds: Sequence[Served]) -> list[Sample]:
        names = sorted({re.escape(kind.kind) for kind in kinds})
        return self.samples("|".join(names)) if names else []

    def _source_names(self, key: str) -> bool:
        """Check whether the operator's source has a label or annotation key.

        The key's prefix and name may be separate strings.
        """
        if _COMMON_KEY.fullmatch(key) or _NEGATIVE.search(key) or re.search(r"/v\d", key):
            return False
        prefix, _, name = key.rpartition("/")
        source = self.repository.source
        return prefix in source and any(name + quote in source for quote in "\"'`")

    @cached_property
    def _markers(self) -> list[dict[str, str]]:
        """The labels and annotations that may trigger the operator, from its docs and source.

        Each has the value that is found there, or else "true".
        """
        repository = self.repository
        docs = sorted(repository.named(DOCS), key=lambda path: path.stem != "README")
        found: dict[str, str] = {}
        for _, key, value in _COMMAND.findall("\n".join(map(repository.text, docs))):
            found.setdefault(key, value.strip("\"'"))
        for text in (*map(repository.text, docs), repository.source):
            for key, *values in _SETTING.findall(text):
                found.setdefault(key, "".join(values))
        for key in _CONSTANT.findall(repository.source):
            found.setdefault(key, "true")
        filters = [
            {key: value or found.get(key, "true") for key, value in _CRITERION.findall(text)}
            for text in dict.fromkeys(_FILTER.findall(repository.source))
        ]
        named = ({key: found[key]} for key in filter(self._is_marker, found))
        return [*filter(None, filters), *named][:_MARKERS_MAX]

    def _rank(self, candidate: Input) -> tuple[int, ...]:
        """Return a sort key that puts first the sample most likely to make the operator work."""
        path, obj = candidate.sample.path, candidate.main
        path_text = path.as_posix().lower()
        listed = self.repository.text(path.parent / "kustomization.yaml")
        is_empty = not any(obj[key] for key in obj.keys() - {"apiVersion", "kind", "metadata"})
        return (
            candidate.is_made_up,
            bool(_UNSUITABLE.search(path_text)),
            is_empty and not candidate.is_made_up,
            bool(_SECONDARY.search(obj["kind"])),
            not ("sample" in path_text and f"- {path.name}" in listed),
            path.suffix not in (".yaml", ".yml", ".json"),
            not re.search(r"example|sample|\bcr\b|readme", path_text),
            not re.search(r"simple|minim|basic|quick", path_text),
            not obj["kind"].endswith("Cluster"),
            len(obj["kind"]),
            len(path.parts),
            len(repr(obj)),
        )


def _made_up(kinds: dict[str, str], marker: dict[str, str], seen: Observation) -> Iterator[Input]:
    """Yield generated objects of ``kinds``, labelled and annotated with ``marker`` if given."""
    labels = {
        key: text for key, text in marker.items() if re.fullmatch(r"\w([\w.-]{,61}\w)?", text)
    }
    metadata = {"annotations": marker, "labels": labels} if marker else {}
    sample = Sample(Path(), [])
    if objects := [
        fitted(obj, [obj], sample, seen).main for obj in made_up.related(kinds, metadata)
    ]:
        yield Input(objects[0], with_namespaces([*objects[1:], objects[0]]), sample)


def _keys(obj: Object) -> list[str]:
    maps = (obj["metadata"].get(field) for field in ("labels", "annotations"))
    return [key for keys in maps if isinstance(keys, dict) for key in keys]


def _is_selected(obj: Object, seen: Observation) -> bool:
    """Check whether an object has a label that the operator's watch of its kind selects."""
    kind, keys = seen.kind_of(obj), set(_keys(obj))
    selectors = (watch.selector for watch in (seen.watches_of(kind) if kind else ()))
    return any(
        keys.intersection(re.split("[,= ]", selector))
        and isinstance(labels := obj["metadata"].get("labels"), dict)
        and _selected(labels, selector) == labels
        for selector in selectors
    )


def _installs(sample: Sample) -> bool:
    kinds = {obj["kind"] for obj in sample.objects}
    return "CustomResourceDefinition" in kinds or {"Deployment", "ClusterRoleBinding"} <= kinds


def _varied(ranked: Sequence[Input]) -> list[Input]:
    """Interleave samples by kind, so that one kind does not use up all the trial attempts."""
    counts: Counter[tuple[str, bool]] = Counter()

    def turn(candidate: Input) -> int:
        counts[key := (candidate.main["kind"], candidate.is_made_up)] += 1
        return (counts[key] - 1) // _IN_A_ROW + candidate.is_made_up

    return sorted(ranked, key=turn)


def fitted(main: Object, objects: Sequence[Object], sample: Sample, seen: Observation) -> Input:
    """Adapt a sample object to the namespace, labels and name that the operator watches.

    Objects of kinds that the API does not serve are left out.
    """
    kind = seen.kind_of(main)
    watches = seen.watches_of(kind) if kind else []
    if not watches and main["kind"] in made_up.WORKLOADS:
        watches = [Watch(*watch[:3]) for watch in seen.watches if watch.resource == "pods"]
    namespace = main["metadata"].get("namespace") or seen.namespace
    covering = [watch for watch in watches if watch.namespace in ("", namespace)]
    watch = [*covering, *watches, Watch("", "")][0]

    def moved(obj: Object) -> Object:
        served = seen.kind_of(obj)
        if covering or not (watch.namespace and served and served.namespaced):
            return obj
        return with_metadata(obj, namespace=watch.namespace)

    new = _on_existing_node(moved(main))
    if name := watch.name or (_NODE if main["kind"] == "Node" else ""):
        new = with_metadata(new, name=name)
    labels = main["metadata"].get("labels") or {}
    if isinstance(labels, dict) and (selected := _selected(labels, watch.selector)) != labels:
        new = with_metadata(new, labels=selected)
    kept = [
        new if obj is main else moved(obj) for obj in objects if obj is main or seen.kind_of(obj)
    ]
    return Input(new, kept if has_custom_group(main) else with_namespaces(kept), sample)


def with_metadata(obj: Object, **fields: Any) -> Object:
    """Return a copy of an object with these fields in its metadata."""
    return obj | {"metadata": obj["metadata"] | fields}


def _on_existing_node(obj: Object) -> Object:
    spec = obj.get("spec")
    if isinstance(spec, dict) and "nodeName" in spec:
        return obj | {"spec": spec | {"nodeName": _NODE}}
    return obj


def _selected(labels: dict[str, str], selector: str) -> dict[str, str]:
    """Return a copy of ``labels``, changed so that the label ``selector`` matches it."""
    labels = dict(labels)
    with suppress(StatusError):
        for term in parse_label_selector(selector).requirements:
            if term.matches(labels):
                continue
            if term.operator in ("in", "=", "==", "exists"):
                labels[term.key] = term.values[0] if term.values else "true"
            else:
                labels.pop(term.key, None)
    return labels
