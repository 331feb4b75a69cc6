"""Unknown and duplicate fields are reported in kube-apiserver's order and words."""

import pytest

from tests.apiserver.custom.kinds import (
    CRONTABS,
    definition,
    established,
    site,
    spec_schema,
    version,
)
from tests.apiserver.world import JSON_PATCH, MERGE, STRATEGIC, config_map, world

pytestmark = pytest.mark.anyio
MAPS = "/api/v1/namespaces/default/configmaps"
JSON, YAML, APPLY = "application/json", "application/yaml", "application/apply-patch+yaml"
HEAD = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
CASES = [
    (
        JSON,
        '{"z": 1, "metadata": {"name": "b", "y": 1, "name": "b"}, "data": {}, "data": {}, "a": 1}',
        [
            'unknown field "z"',
            'unknown field "metadata.y"',
            'duplicate field "metadata.name"',
            'duplicate field "data"',
            'unknown field "a"',
        ],
    ),
    (JSON, '{"metadata": {"name": "b"}, "z": 1, "z": {"a": 1, "a": 1}}', ['unknown field "z"']),
    (
        YAML,
        "metadata: {name: b}\nz: 1\ndata: {}\ndata:\n  k: v\n  l: v\na: 1",
        ['line 5: key "data" already set in map', 'unknown field "a"', 'unknown field "z"'],
    ),
    (
        APPLY,
        HEAD + "data:\n  k: a\n  k: b\n  k: c",
        ['line 6: key "k" already set in map', 'line 7: key "k" already set in map'],
    ),
    (
        APPLY,
        '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a",\n"name": "a"}}',
        ['line 2: key "name" already set in map'],
    ),
    *(
        (
            each,
            '{"z": 1, "a": 1, "data": {"k": "a", "k": "b"}}',
            ['duplicate field "data.k"', 'unknown field "a"', 'unknown field "z"'],
        )
        for each in (MERGE, STRATEGIC)
    ),
    (
        JSON_PATCH,
        '[{"op": "add", "op": "add", "path": "/z", "value": 1}]',
        ['json patch duplicate field "[0].op"', 'unknown field "z"'],
    ),
]


async def send(w, content_type, body, validation):
    method, path = ("POST", MAPS) if content_type in (JSON, YAML) else ("PATCH", f"{MAPS}/a")
    query = {"fieldValidation": validation, "fieldManager": "m", "dryRun": "All"}
    return await w.ask(method, path, body.encode(), query=query, content_type=content_type)


@pytest.mark.parametrize(("content_type", "body", "texts"), CASES)
async def test_each_field_is_a_warning_or_an_error_or_ignored(content_type, body, texts):
    async with world() as w:
        await w.ok("POST", MAPS, config_map("a"))
        warned = await send(w, content_type, body, "Warn")
        assert (warned.status < 300, list(warned.warnings)) == (True, texts)
        ignored = await send(w, content_type, body, "Ignore")
        assert (ignored.status, ignored.warnings) == (warned.status, ())
        message = (await send(w, content_type, body, "Strict")).body["message"]
        assert message.replace("\n  ", ", ").endswith(", ".join(texts))


@pytest.mark.parametrize(
    ("content_type", "start"),
    [
        (YAML, 'ConfigMap in version "v1" cannot be handled as a ConfigMap: strict decoding error'),
        (APPLY, "error strict decoding patch: error converting YAML to JSON"),
    ],
)
async def test_a_duplicate_yaml_key_is_refused_with_the_error_of_gos_parser(content_type, start):
    async with world() as w:
        refused = await send(w, content_type, HEAD + "data: {k: a, k: b}", "Strict")
        end = 'yaml: unmarshal errors:\n  line 4: key "k" already set in map'
        assert (refused.status, refused.body["message"]) == (400, f"{start}: {end}")


async def test_a_custom_resource_reports_duplicates_then_metadata_then_sorted_fields():
    body = b'{"z": 1, "a": 1, "metadata": {"name": "a", "y": 1}, "spec": {"n": 1, "n": 2}}'
    body = b'{"apiVersion": "stable.example.com/v1", "kind": "CronTab", ' + body[1:]
    async with site() as w:
        await established(w, definition(version(schema=spec_schema(n={"type": "integer"}))))
        made = await w.ask("POST", CRONTABS, body, query={"fieldValidation": "Warn"})
        assert made.warnings == (
            'duplicate field "spec.n"',
            'unknown field "metadata.y"',
            'unknown field "a"',
            'unknown field "z"',
        )
