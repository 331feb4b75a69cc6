"""Reads sample objects from a repository: its manifests, its docs and the source of its tests."""

import ast
import re
import warnings
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice, takewhile
from pathlib import Path
from textwrap import dedent
from typing import Any, NamedTuple

from kube_actors.api import Object
from kube_actors.operators.discovery.made_up import NAME, value_for
from kube_actors.operators.discovery.repository import Repository, is_auxiliary
from kube_actors.serialization import InputError, parse_documents

DOCS = r".+\.(mdx?|rst|adoc)"
_MANIFESTS = r".+\.(ya?ml|json)(\.\w+)?"
_ANNOTATIONS = ("artifacthub.io/crdsExamples", "alm-examples")
_FILES_MAX, _CHARACTERS_MAX = 200, 100_000
_START = re.compile(r"""(?m)(?:^( *)|(?<=["'`]))(?:apiVersion|kind): """)
_TOP_LEVEL = re.compile(r"\s|\w+:(\s|$)|---\s*$|- |#|\.\.\.|$")
_PLACEHOLDER = re.compile(
    r"\$\{\w+(?::?[-=]([^}]*))?\}|\$[A-Z_]{2,}|\{\{.*?\}\}|<\w[\w .-]*>|\{[a-z_]+\}|%[sdv]"
)
_FIELD = re.compile(r"(?m)^([ -]*([\w./-]+): +)(.+)$")


class Sample(NamedTuple):
    """Example objects from one place in a repository.

    ``is_file`` means that the file ``path`` holds only these objects.
    """

    path: Path
    objects: list[Object]
    is_file: bool = False


def find_samples(repository: Repository, kinds: str) -> Iterator[Sample]:
    """Yield the samples with an object whose kind matches the regular expression ``kinds``."""
    mention = re.compile(rf"""kind["']?\s*:\s*["']?({kinds})\b""")

    def is_wanted(path: Path) -> bool:
        text = repository.text(path)
        is_small = len(text) < _CHARACTERS_MAX or path.stem == "README"
        return is_small and bool(mention.search(text)) and not repository.is_template(path)

    tests = list(filter(is_auxiliary, repository.named(r".+\.(py|go|sh|bats)")))
    for paths in (repository.named(_MANIFESTS), repository.named(DOCS), tests):
        for path in islice(filter(is_wanted, paths), _FILES_MAX):
            for sample in _samples_in(repository, path):
                if any(re.fullmatch(kinds, obj["kind"]) for obj in sample.objects):
                    yield sample


def _samples_in(repository: Repository, path: Path) -> Iterator[Sample]:
    text = repository.text(path)
    if offered := _annotated(text):
        yield from (Sample(path, [obj]) for obj in offered)
        return
    if re.fullmatch(_MANIFESTS, path.name):
        if text == _filled(text) and repository.objects(path):
            yield Sample(path, repository.objects(path), is_file=True)
        else:
            yield Sample(path, _parse(text))
        return
    yield from (Sample(path, _parse(block)) for block in _blocks(text))
    if path.suffix == ".py":
        yield from (Sample(path, [obj]) for obj in _dictionaries(text))


def _annotated(text: str) -> list[Object]:
    """Return the samples in the annotations of a chart, a CRD or a ClusterServiceVersion."""
    found: list[Object] = []
    with suppress(InputError, AttributeError, TypeError):
        for document in parse_documents(text) if any(key in text for key in _ANNOTATIONS) else ():
            annotations = document.value.get("metadata", document.value).get("annotations") or {}
            for key in annotations.keys() & _ANNOTATIONS:
                for listed in parse_documents(annotations[key]):
                    found += _objects({"kind": "List", "items": listed.value})
    return found


def _blocks(text: str) -> Iterator[str]:
    """Yield the YAML inside other text: code blocks, here-documents and string literals."""
    end = 0
    while start := _START.search(text, end):
        indent = start[1] or ""

        def belongs(line: str, indent: str = indent) -> bool:
            is_indented = line.startswith(indent) and _TOP_LEVEL.match(line, len(indent))
            return bool(is_indented) or not line.strip()

        block = "".join(takewhile(belongs, text[start.start() :].splitlines(keepends=True)))
        block = re.split(r"""(?m)\"{3}|'{3}|```|^[^`\n\w]*`""", block)[0]
        end = max(start.end(), start.start() + len(block))
        yield dedent(block)


def _filled(text: str) -> str:
    """Fill in the variables and placeholders in a manifest's fields, except in embedded scripts."""

    def fill(field: re.Match[str]) -> str:
        head, name, value = field.groups()
        if " " in _PLACEHOLDER.sub("", value.partition(" #")[0]).strip():
            return field[0]
        return head + _PLACEHOLDER.sub(lambda match: match[1] or value_for(name), value)

    return _FIELD.sub(fill, text)


def _parse(text: str) -> list[Object]:
    text = re.sub(r"(?m)^\s*(\[?\.\.\.\]?|…)\s*$", "", _filled(text))
    with suppress(InputError):
        documents = parse_documents(text, allow_duplicates=True)
        return [obj for document in documents for obj in _objects(document.value)]
    return []


def _objects(value: Any) -> Iterator[Object]:
    """Yield a value if it is a Kubernetes object, naming it if needed; or yield a List's items."""
    match value:
        case {"kind": "List", "items": list(items)}:
            yield from (obj for item in items for obj in _objects(item))
        case {"apiVersion": str(), "kind": str(), "metadata": dict(metadata)}:
            kept = {
                key: metadata[key]
                for key, kind in (("namespace", str), ("labels", dict), ("annotations", dict))
                if isinstance(metadata.get(key), kind)
            }
            yield {**value, "metadata": {"name": str(metadata.get("name") or NAME), **kept}}


def _dictionaries(source: str) -> Iterator[Object]:
    """Yield the objects that Python source writes as dictionaries."""
    with suppress(SyntaxError, ValueError, RecursionError):
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(source)
        for node in ast.walk(tree):
            if isinstance(node, ast.Dict):
                yield from _objects(_literal("", node))


def _literal(name: str, node: ast.expr) -> Any:
    match node:
        case ast.Constant(value=str() | int() | float() | None):
            return node.value
        case ast.List(elts=items):
            return [_literal(name, item) for item in items]
        case ast.Dict(keys=keys, values=values):
            return {
                str(key.value): _literal(str(key.value), value)
                for key, value in zip(keys, values, strict=True)
                if isinstance(key, ast.Constant)
            }
    return value_for(name)
