"""Users' files are read by one reader, and its limits are documented as they are."""

import ast
import re
from collections.abc import Iterator

import attrs
import pytest

from kube_actors import serialization
from kube_actors.actor.messaging import window
from kube_actors.actor.tcp import TcpConfig
from kube_actors.api import manifest
from kube_actors.api.manifest import json_text
from kube_actors.api.patches.json_patch import COPIED_BYTES_MAX, OPERATIONS_MAX
from kube_actors.api.validation import configuration, metadata
from kube_actors.apiserver import ApiServerConfig, request
from kube_actors.apiserver.http import Limits
from kube_actors.checkers.linearizability import edn
from kube_actors.client import admin_api
from kube_actors.etcd.gateway import calls, proto_json
from kube_actors.etcd.services import lease
from kube_actors.faults import schedule
from kube_actors.net.grpc import server as grpc_server
from kube_actors.serialization import yaml_values
from kube_actors.store import MemberConfig
from kube_actors.store.auth import tokens
from tests.test_structure import ROOT, module_name

# The packages that are handed paths by users. The others read only what they wrote themselves.
NEAR_USERS = re.compile(
    r"kube_actors\.(cli|client|kubeconfig|testing|operators|kwok|scheduler|apiserver"
    r"|campaign|checkers|selftest|simulation(?!\.files|\.processes)|api\.manifest)\b"
)
NOT_USERS_TEXT = {
    "apiserver.protobuf.types": "package data",
    "cli.examples": "package data, and the copies that it compares with them",
    "cli.operators.configuration": "bytes, to notice a change before it saves the file",
    "cli.operators.stand_ins": "bytes, to notice a change before it saves the file",
    "operators.scenario_recorder.credentials": "files that it copies",
    "cli.sim.reports": "the page that it has just written",
    "cli.snapshot": "binary snapshots",
    "client.streaming.archives": "files that are copied into a pod as they are",
    "campaign.suite.go": "test binaries, and what the recorder wrote about them",
    "campaign.suite.plugin.kube_actors_suite_plugin": "the list of tests that it is given",
    "campaign.suite.process": "the report of a test framework",
    "operators.suite.processes": "/proc",
    "operators.suite.tap": "/proc",
    "campaign.report.templates": "package data",
    "operators.runners.namespace_init": "the hosts file that we wrote",
    "operators.runners.namespaces": "/etc/hosts, copied as bytes",
    "operators.run_cache.fingerprint": "programs and their files, which are only hashed",
    "operators.deployment.volumes": "what the operator wrote",
    "campaign.charts.dependencies": "a copy of .helmignore, whose bytes only Helm reads",
    "campaign.addresses": "any file, which is only searched for addresses",
    "cli.run": "its temporary kubeconfig, compared as bytes",
    "operators.runners.command": "/proc",
    "operators.runners.program": "a kubeconfig that it has just written, and files that it copies",
}
UNITS = {"s": 1, "": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}


def trees(mentioning: str) -> Iterator[tuple[str, ast.Module]]:
    for path in sorted((ROOT / "kube_actors").rglob("*.py")):
        if re.search(mentioning, source := path.read_text(encoding="utf-8")):
            yield module_name(path), ast.parse(source)


def yaml_parsers(tree: ast.Module) -> Iterator[int]:
    parses = re.compile("load|parse|compose|scan", re.IGNORECASE).search
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id="yaml"), attr=name) if parses(name):
                yield node.lineno
            case ast.ImportFrom(module="yaml") if any(parses(each.name) for each in node.names):
                yield node.lineno


def file_reads(tree: ast.Module) -> Iterator[int]:
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(attr="read_text" | "read_bytes")):
                yield node.lineno
            case ast.Call(func=ast.Name(id="open"), args=[_, *modes]) if _reads(modes):
                yield node.lineno
            case ast.With(items=items):
                for call in (each.context_expr for each in items):
                    match call:
                        case ast.Call(func=ast.Attribute(attr="open")) if _reads(call.args):
                            yield node.lineno
            case ast.Attribute(value=ast.Name(id="click"), attr="File" | "open_file"):
                yield node.lineno


def _reads(modes: list[ast.expr]) -> bool:
    return not modes or (isinstance(modes[0], ast.Constant) and "r" in str(modes[0].value))


def test_a_way_past_the_reader_is_found() -> None:
    parsing = "yaml.safe_load(a)\nfrom yaml import CSafeLoader\nyaml.safe_dump(a)"
    assert sorted(yaml_parsers(ast.parse(parsing))) == [1, 2]
    reading = "a.read_text()\nopen(a)\nwith a.open('rb'): pass\nclick.File()\nopen(a, 'w')"
    assert sorted(file_reads(ast.parse(reading + "\nread_text(a)"))) == [1, 2, 3, 4]


def test_only_the_reader_parses_yaml() -> None:
    parsing = [name for name, tree in trees("(import|from) yaml") if any(yaml_parsers(tree))]
    assert parsing == ["kube_actors.serialization.yaml_values"]


@pytest.mark.system
def test_nobody_opens_a_users_file_past_the_reader() -> None:
    reading = {
        name.removeprefix("kube_actors.")
        for name, tree in trees(r"read_text|read_bytes|open\(|click\.(File|open)")
        if NEAR_USERS.match(name) and any(file_reads(tree))
    }
    assert reading - set(NOT_USERS_TEXT) == set(), "use read_text or read_documents of boundary"


def test_the_documented_limits_are_those_in_force() -> None:
    page = (ROOT / "docs" / "limits.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| (.+?) \| ([\d,]+) ?(\w*) \|", page, re.MULTILINE)
    documented = {what: int(number.replace(",", "")) * UNITS[unit] for what, number, unit in rows}
    server, store = attrs.fields(ApiServerConfig), attrs.fields(MemberConfig)
    in_force = {
        "Size of a manifest": serialization.FILE_BYTES_MAX,
        "Size of a history": serialization.LOG_BYTES_MAX,
        "Size of a password": serialization.SECRET_BYTES_MAX,
        "Values in one": serialization.FILE_VALUES_MAX,
        "Nesting in YAML": yaml_values.DEPTH_MAX,
        "Values that the aliases": yaml_values.ALIAS_VALUES_MAX,
        "Text that the aliases": yaml_values.ALIAS_CHARS_MAX,
        "Nesting in a history": edn.DEPTH_MAX,
        "Digits": edn.DIGITS_MAX,
        "Faults in a schedule": schedule.ENTRIES_MAX,
        "Fault rules": admin_api.REQUEST_BYTES_MAX,
        "Request body": server.body_bytes_max.default,
        "Request body of an anonymous": server.anonymous_body_bytes_max.default,
        "Values in a body": manifest.NODES_MAX,
        "Objects and lists": manifest.CONTAINERS_MAX,
        "Nesting in a body": json_text.DEPTH_MAX,
        "Request line": Limits().head_bytes_max,
        "Header fields": Limits().headers_max,
        "Query parameters": request.PARAMETERS_MAX,
        "Operations": OPERATIONS_MAX,
        "Data that a JSON patch": COPIED_BYTES_MAX,
        "Data of a ConfigMap": configuration.SIZE_MAX_BYTES,
        "Annotations": metadata.ANNOTATIONS_MAX_BYTES,
        "One write": store.request_bytes_max.default,
        "HTTPS connections": Limits().connections_max,
        "Long-running": server.long_running_max.default,
        "Streams of a node": server.node_streams_max.default,
        "Open calls": attrs.fields(TcpConfig).conversations_max.default,
        "Items that a stream": window.KEPT_MAX,
        "Data that a stream": window.KEPT_BYTES_MAX,
        "A gRPC request": grpc_server.MESSAGE_BYTES_MAX,
        "The same as JSON": calls.DOCUMENT_BYTES_MAX,
        "Operations in a transaction": store.txn_operations_max.default,
        "Nested JSON": proto_json.DEPTH_MAX,
        "Connections per endpoint": grpc_server.CONNECTIONS_MAX,
        "Watches": store.watchers_max.default,
        "Shortest lease": lease.TTL_S_MIN,
        "Lifetime of an unused token": tokens.TTL_S,
        "History": store.history_bytes_max.default,
    }
    for (what, number), (start, limit) in zip(documented.items(), in_force.items(), strict=True):
        assert (what[: len(start)], number) == (start, limit)
