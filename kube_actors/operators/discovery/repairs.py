"""Supplies what the operator missed in a trial run: objects, CRDs, files, variables, modules."""

import os
import re
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from attrs import evolve

from kube_actors.api import Object
from kube_actors.campaign.charts import defined_kinds
from kube_actors.campaign.redaction import name_ends_with
from kube_actors.operators.deployment.deployment import with_namespaces
from kube_actors.operators.discovery import made_up
from kube_actors.operators.discovery.defects import Defects
from kube_actors.operators.discovery.inputs import Input, Inputs, fitted, inline, with_metadata
from kube_actors.operators.discovery.installation import CRD
from kube_actors.operators.discovery.observation import (
    Grade,
    Missing,
    Observation,
    Reaction,
    missing_objects,
    served_kinds,
)
from kube_actors.operators.discovery.repository import Choice, Repository
from kube_actors.operators.discovery.samples import find_samples
from kube_actors.operators.plan import OperatorTest, has_custom_group
from kube_actors.operators.record.record import OperatorRecord

_SUPPLIED_MAX = 6
_NAME = re.compile(r"[a-z\d]([a-z\d-]*[a-z\d])?")
_NO_KIND = re.compile(r'no matches for kind \\*"(\w+)\\*" in version \\*"([\w.-]+/\w+)')
_NO_GROUP = re.compile(r'kind"?[:=] ?"(\w+)\.([\w.-]+)".*?\b(\2/v\w+)')
_UNSET = re.compile(
    r"(?i)KeyError|env(ironment)?[ _]?var|must be (set|defined)|not (set|defined)|required|missing"
    r"|getenv|environ\b|unbound variable|unset|empty|NotPresent"
)
_VARIABLE = re.compile(r"\b[A-Z][A-Z\d]*(?:_[A-Z\d]+)+\b|\b[A-Z]{3,}\b|(?<=KeyError: ')[A-Z]+(?=')")
_NOT_A_SETTING = re.compile(
    r"KUBERNETES_(SERVICE|MASTER).*|KUBECONFIG|PATH|HOME"
    r"|DEBUG|INFO|WARN(ING)?|ERROR|CRITICAL|FATAL|GET|POST|PUT|PATCH|DELETED?|ADDED|MODIFIED"
)
_REQUIRED_SETTING = re.compile(r"(?m)^(\w+)\n +[Ff]ield required|required key (\w+) missing")
"""Matches the errors of pydantic and envconfig about a missing environment variable.

The operator's source does not spell out the names of such variables.
"""
_NO_KEY = re.compile(
    r"""KeyError: '([\w.-]+)'|\bkey \\*["']?([\w.-]+)\\*["']? (?:not found|is missing)"""
)
_NO_FILE = re.compile(r"(?i)no such file|FileNotFound|NoSuchFile|does not exist")
_PATH = re.compile(r"""(?<=[\s"'])(?:/[\w.-]+)+(?=[\s:"'\\]|$)""")
_SUBCOMMANDS = ("run", "start", "controller", "operator", "manager", "serve", "server", "watch")
_COMMAND_LIST = re.compile(r"(?im)^(?:available )?commands:\n((?:[ \t]+.*\n)+)")
_REQUIRED_FLAGS = re.compile(r"(?:required flag\(s\)|arguments are required:|Missing option)(.*)")
_UNRESOLVED = re.compile(r"Unresolved resources cannot be served.*")
"""Matches kopf's log line about resources that the API does not serve.

kopf sends no request for such a resource, and logs its selectors instead.
"""
_BAD_FLAG = re.compile(r"(?i)no such option|unrecognized arguments|flag provided but|unknown flag")
_NO_DEPENDENCY = re.compile(
    r"(?:ModuleNotFoundError|python[\d.]*): No module named '?(\w+)"
    r"|Cannot find (?:module|package) '([@\w][^']*)'|cannot load such file -- (\w\S*)"
    r"|error while loading shared libraries: ([^:]+)|: ([\w.-]+): (?:command )?not found$"
)


def repair_input(
    tried: Input, reaction: Reaction, seen: Observation, inputs: Inputs, defects: Defects
) -> Input | None:
    """Return the sample objects ``tried``, plus the objects or fields that the operator missed.

    Returns None if the operator's ``reaction`` does not show what was missing.
    """
    main = tried.main
    if reaction.grade is Grade.REJECTED and not has_custom_group(main):
        # Docs often show only the metadata, or a version that is no longer served.
        kind = next(kind for kind in seen.kinds if kind.kind == main["kind"])
        whole = made_up.minimal(kind.api_version, kind.kind, main["metadata"])
        return fitted(whole, [whole], tried.sample, seen) if kind.kind in made_up.KINDS else None
    if reaction.grade is Grade.REJECTED and (valid := _mended(main, reaction.text, seen)) != main:
        objects = [valid if obj == main else obj for obj in tried.objects]
        return evolve(tried, main=valid, objects=objects)
    namespace = main["metadata"].get("namespace", "")
    keys = [
        text for field, text in _strings([*tried.objects]) if name_ends_with(field, "(secret)?key")
    ]
    if completed := _with_missing_key(tried, reaction.record.log):
        return completed
    absent = list(missing_objects(reaction.record, seen.kinds))
    # An operator also looks for the objects that it is about to create.
    blamed = [missing for missing in absent if missing.name in reaction.complaint]
    added = [
        obj
        for missing in blamed or absent
        for obj in _supply(missing, namespace, keys or ("username", "password"), inputs)
    ]
    present = set(map(_name, tried.objects))
    existing = present.union(map(_name, reaction.record.end.values()))
    # The repository's own objects come first: the operator may make the missing ones from them.
    referenced = [obj for obj in _referenced(main, seen, inputs) if _name(obj) not in existing]
    # The stored object has the defaults of its schema, and names are often derived from its own.
    stored = [obj.get("spec") for obj in reaction.record.end.values() if _name(obj) == _name(main)]
    named = {text.rpartition("/")[2] for _, text in _strings([*tried.objects, *stored])}
    named |= {missing.name for missing in absent if main["metadata"]["name"] in missing.name}
    allows = partial(defects.allows_object, record=reaction.record, of_input=named)
    added = list(filter(allows, referenced))[:3] or list(filter(allows, added))
    if main["kind"] == "PersistentVolumeClaim":
        added.append(made_up.consumer(main))
    new = {_name(obj): obj for obj in reversed(added) if _name(obj) not in present}
    if not new or len(tried.supplied) + len(new) > _SUPPLIED_MAX:
        return None
    objects = sorted([*new.values(), *tried.objects], key=lambda obj: obj["kind"] != "Namespace")
    if not has_custom_group(main):
        objects = with_namespaces(objects)
    return evolve(tried, objects=objects, supplied=[*tried.supplied, *new])


def _with_missing_key(tried: Input, log: str) -> Input | None:
    """Add keys that the operator logs as missing to the ConfigMaps and Secrets that we added."""
    keys = ["".join(groups) for groups in _NO_KEY.findall(log)]
    objects = [
        obj | {"data": made_up.minimal("v1", obj["kind"], {}, keys)["data"] | obj["data"]}
        if keys
        and obj["kind"] in ("ConfigMap", "Secret")
        and _name(obj) in tried.supplied
        and isinstance(obj.get("data"), dict)
        else obj
        for obj in tried.objects
    ]
    return evolve(tried, objects=objects) if objects != list(tried.objects) else None


def _mended(obj: Object, error: str, seen: Observation) -> Object:
    """Regenerate the fields of a custom resource that the API's validation ``error`` names."""
    if (kind := seen.kind_of(obj)) and kind.definition:
        schema = made_up.schema_of(kind.api_version, kind.definition)
        for path in re.findall(r'\b(spec(?:\.\w+|\[\d+\])*)[:"]', error):
            obj = made_up.mended(obj, schema, re.findall(r"\w+", path))
    return obj


def _name(obj: Object) -> str:
    return f"{obj.get('kind', '').lower()}/{obj['metadata'].get('name')}"


def _strings(value: Any, field: str = "") -> Iterator[tuple[str, str]]:
    """Yield every string in a value, with the name of its field."""
    if isinstance(value, str):
        yield field, value
    elif isinstance(value, dict):
        for name, child in value.items():
            yield from _strings(child, name)
    elif isinstance(value, list):
        for child in value:
            yield from _strings(child, field)


def _placed(obj: Object, namespace: str) -> Object:
    metadata = {key: value for key, value in obj["metadata"].items() if key != "namespace"}
    return obj | {"metadata": metadata | ({"namespace": namespace} if namespace else {})}


def _supply(
    missing: Missing, namespace: str, keys: Sequence[str], inputs: Inputs
) -> Iterator[Object]:
    """Yield an object to create for the ``missing`` one that the operator did not find.

    A sample with that name is preferred to a similar sample or a generated object.
    """
    kind = missing.kind
    samples = [
        obj
        for sample in inputs.samples(kind.kind)
        for obj in sample.objects
        if (obj["apiVersion"], obj["kind"]) == kind[:2]
    ]
    found = [obj for obj in samples if obj["metadata"]["name"] == missing.name and _is_filled(obj)]
    if kind.definition:
        found += [*samples, *made_up.from_schema(kind.api_version, kind.kind, kind.definition)]
    elif kind.kind in made_up.KINDS:
        named = (obj for obj in samples if obj["metadata"]["name"] == missing.name)
        keys = [*keys, *(key for obj in named for key, _ in _strings(obj.get("data")))]
        valid = [key for key in keys if re.fullmatch(r"[\w.-]+", key)]
        found.append(made_up.minimal(kind.api_version, kind.kind, {}, valid))
    for obj in found[:1]:
        place = (missing.namespace or namespace) if kind.namespaced else ""
        yield _placed(with_metadata(obj, name=missing.name), place)


def _is_filled(obj: Object) -> bool:
    """Check that a Secret's values are base64, and not instructions such as "<your token>"."""
    values = (text for _, text in _strings(obj.get("data")) if obj["kind"] == "Secret")
    return all(re.fullmatch(r"([A-Za-z\d+/=]{4})*", text) for text in values)


def _referenced(main: Object, seen: Observation, inputs: Inputs) -> Iterator[Object]:
    """Yield the namespaces and the sample objects that an object refers to by name."""
    fields = list(_strings(main | {"metadata": main["metadata"].get("annotations")}))
    for field, text in fields:
        if re.search(r"(?i)namespaces?$|-to$", field):
            for name in filter(_NAME.fullmatch, re.split(r"[, ]+", text)):
                yield made_up.minimal("v1", "Namespace", {"name": name})
    names = {text.rpartition("/")[2] for _, text in fields}
    kinds = {"ConfigMap", "Secret"} | {kind.kind for kind in seen.kinds if seen.watches_of(kind)}
    for sample in inputs.samples("|".join(sorted(kinds - {CRD}))):
        for obj in sample.objects:
            kind = seen.kind_of(obj)
            if kind and kind.kind in kinds and obj["metadata"]["name"] in names and _is_filled(obj):
                yield _placed(obj, main["metadata"].get("namespace", "") if kind.namespaced else "")


def repair_start(
    failure: str, record: OperatorRecord, test: OperatorTest, inputs: Inputs
) -> Iterator[Choice]:
    """Yield further test options that may help an operator that failed to start."""
    repository = inputs.repository
    output = "\n".join([*record.log.splitlines()[-60:], failure])
    pod = test.deployment.pod if test.deployment else None
    log, record = record.log, evolve(record, log=output)
    for missing in missing_objects(record, served_kinds([])):
        keys = list(_keys_used(pod, missing.name))
        for obj in _supply(missing, "", keys, inputs):
            yield Choice("setup", inline([obj]), "the operator does not start without this option")
    if pod and _BAD_FLAG.search(output):
        yield Choice("no-args", True, "the operator rejects the arguments of its container")
    yield from missing_arguments(log)
    if "serving-certs" in output and '"ENABLE_WEBHOOKS"' in repository.source:
        yield Choice("env", "ENABLE_WEBHOOKS=false", "the operator's webhooks are not installed")
    else:
        yield from missing_files(output, repository)
    for module in re.findall(r"No module named '(\w+)'", output)[:1]:
        paths = (each for path in repository.sources(".py") for each in (path, *path.parents))
        root = next((str(path.parent) for path in paths if path.stem == module), None)
        known = test.operator.arguments.get("env", {}).get("PYTHONPATH", "").split(":")
        if root and root not in known:
            value = ":".join(filter(None, [*known, root]))
            yield Choice("env", f"PYTHONPATH={value}", f"{module} is there")
    yield from missing_variables(output, test.namespace, repository)


def missing_dependency(failure: str, repository: Repository) -> str:
    """Name the external module, library or program for lack of which the operator did not start."""
    own = {part for path in repository.sources(".py") for part in path.with_suffix("").parts}
    names = ("".join(groups) for groups in _NO_DEPENDENCY.findall(failure))
    return next((name for name in names if name not in own), "")


def missing_arguments(output: str) -> Iterator[Choice]:
    """Yield the subcommand or the flags that a program's usage message asks for."""
    flags = re.findall(r'(?:--|(?<= )")(\w[\w-]*)', " ".join(_REQUIRED_FLAGS.findall(output)))
    for flag in dict.fromkeys(flags):
        word = f"--{flag}={made_up.value_for(flag.replace('-', '_'))}"
        yield Choice(
            "arguments", word, "the operator requires this flag; the test made up its value"
        )
    offered = re.findall(r"(?m)^\s+([\w-]+)", "".join(_COMMAND_LIST.findall(output)))
    if not flags and (word := next((each for each in _SUBCOMMANDS if each in offered), "")):
        yield Choice("arguments", word, "the operator's usage message lists this subcommand")


def missing_files(output: str, repository: Repository) -> Iterator[Choice]:
    """Yield a certificate, or the repository's likeliest file, for each file that was not found."""
    lines = "\n".join(filter(_NO_FILE.search, output.splitlines()))
    for path in map(Path, dict.fromkeys(_PATH.findall(lines))):
        if os.path.exists(path) or re.search(r"serviceaccount|\.kube|\.go$", str(path)):
            continue
        if path.suffix in (".crt", ".key", ".pem") or path.name in ("cert", "key"):
            key = path.with_suffix(".key") if path.suffix == ".crt" else path
            for each in dict.fromkeys((path, key)):
                yield Choice(
                    "certificate",
                    each.as_posix(),
                    "the operator does not start without this option",
                )
            continue
        similar = [
            each
            for file in repository.files
            for each in (file, file.parent)
            if re.sub(r"[._-](example|sample|dist|default)\b", "", each.name) == path.name
        ]
        if similar:
            local = max(similar, key=lambda each: each.parent.name == path.parent.name)
            yield Choice(
                "copy", f"{local}:{path}", "the operator does not start without this option"
            )


def _keys_used(value: Any, name: str) -> Iterator[str]:
    """Yield the keys that a pod reads from the ConfigMap or Secret with the given name."""
    if isinstance(value, dict) and name in (value.get("name"), value.get("secretName")):
        yield from (text for field, text in _strings(value) if field == "key")
    elif isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            yield from _keys_used(child, name)


def missing_variables(output: str, namespace: str, repository: Repository) -> Iterator[Choice]:
    """Yield a value for each environment variable that the operator's output asks for."""
    lines = filter(_UNSET.search, output.splitlines())
    required = ["".join(groups).upper() for groups in _REQUIRED_SETTING.findall(output)]
    for name in dict.fromkeys([*required, *_VARIABLE.findall("\n".join(lines))]):
        use = rf"""["']{name}["',]|(env\.|\$\{{?){name}\b"""
        if not _NOT_A_SETTING.fullmatch(name) and (
            "NAMESPACE" in name or name in required or re.search(use, repository.source)
        ):
            value = (
                namespace
                if {"NAMESPACE", "NAMESPACES"} & {*name.split("_")}
                else made_up.value_for(name)
            )
            yield Choice(
                "env",
                f"{name}={value}",
                "the operator needs this environment variable; the test made up its value",
            )


def missing_definitions(record: OperatorRecord, repository: Repository) -> Iterator[Choice]:
    """Yield the CRDs that the operator's log or its failed requests ask for."""
    served = served_kinds(list(record.end.values()))
    wanted = {(version, kind) for kind, version in _NO_KIND.findall(record.log)}
    wanted |= {(version, kind) for kind, _, version in _NO_GROUP.findall(record.log)}
    resources = {
        (line.group, line.resource)
        for line in record.lines
        if line.code == 404 and line.verb in ("list", "watch", "create") and line.group
    }
    for selector in re.findall(r"Selector\((.*?)\)", " ".join(_UNRESOLVED.findall(record.log))):
        wanted.update(_selected_kinds(dict(re.findall(r"(\w+)='(.*?)'", selector)), repository))
    for group, plural in resources - {(kind.group, kind.plural) for kind in served}:
        stem = re.escape(re.sub("i?e?s$", "", plural))
        kind = re.search(rf"\b(?=[A-Z][A-Za-z]*[a-z])(?i:{stem})[ey]?\b", repository.source)
        version = re.search(rf"{re.escape(group)}\W[^\n]{{0,30}}?\b(v\d\w*)", repository.source)
        if kind and "kopf" not in plural:
            wanted.add((f"{group}/{version[1] if version else 'v1'}", kind[0]))
    known = {(kind.group, kind.kind) for kind in served}
    for api_version, name in sorted(wanted):
        is_new = (api_version.partition("/")[0], name) not in known
        if is_new and has_custom_group({"apiVersion": api_version}):
            yield _definition(repository, api_version, name)


def _selected_kinds(selector: dict[str, str], repository: Repository) -> list[tuple[str, str]]:
    """Return the API version and kind that a kopf resource selector names.

    The kind is spelled as in a sample object or in the operator's source.
    """
    group, version = selector.pop("group", ""), selector.pop("version", "v1")
    if not (name := next(iter(selector.values()), "")):
        return []
    pattern = f"(?i:{re.escape(re.sub('i?e?s$', '', name))})[eys]?"
    found = [
        (obj["apiVersion"], obj["kind"])
        for sample in find_samples(repository, pattern)
        for obj in sample.objects
        if re.fullmatch(pattern, obj["kind"]) and obj["apiVersion"].startswith(group)
    ]
    spelled = re.search(rf"\b(?=[A-Z][A-Za-z]*[a-z]){pattern}(?<!s)\b", repository.source)
    kind = spelled[0] if spelled else re.sub("ies$", "y", name).removesuffix("s").capitalize()
    return found[:1] or [(f"{group}/{version}", kind)]


def _definition(repository: Repository, api_version: str, kind: str) -> Choice:
    def mentions(path: Path) -> bool:
        return kind in repository.text(path)

    for path in repository.manifests(CRD, mentions):
        defined = list(map(defined_kinds, repository.objects(path)))
        if all(defined) and any((api_version, kind) in pairs for pairs in defined):
            return Choice("setup", path.as_posix(), f"the operator asks for the kind {kind}")
    for sample in find_samples(repository, CRD):
        for obj in sample.objects:
            if obj["apiVersion"].endswith("/v1") and (api_version, kind) in defined_kinds(obj):
                return Choice("setup", inline([obj]), f"the CRD of {kind} in {sample.path}")
    definition = inline([made_up.open_definition(api_version, kind)])
    return Choice(
        "setup", definition, f"the operator asks for the kind {kind}; the test made up a CRD for it"
    )
