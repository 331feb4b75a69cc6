"""Custom objects as clients write and read them: pruned, defaulted, counted, selected, printed."""

from typing import Any

import orjson
import pytest

from tests.apiserver.custom.kinds import (
    CRONTABS,
    DEFINITIONS,
    GROUP,
    crontab,
    definition,
    established,
    settled,
    site,
    spec_schema,
    version,
)

pytestmark = pytest.mark.anyio
MERGE = "application/merge-patch+json"
TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1"
TEXT = {"type": "string", "default": "x"}


async def test_unknown_fields_are_pruned_told_or_refused_and_defaults_filled_in() -> None:
    schema = spec_schema(
        cron={"type": "string", "nullable": True},
        tz={"type": "string", "default": "UTC"},
        raw={"type": "object", "x-kubernetes-preserve-unknown-fields": True},
        port={"x-kubernetes-int-or-string": True},
    )
    async with site() as w:
        await established(w, definition(version(schema=schema)))
        odd = crontab(cron=None, odd={"a": 1}, raw={"b": {"c": 1}}, port="http")
        made = await w.ask("POST", CRONTABS, odd)
        kept = {"cron": None, "raw": {"b": {"c": 1}}, "port": "http", "tz": "UTC"}
        assert (made.status, made.body["spec"]) == (201, kept)
        assert made.warnings == ('unknown field "spec.odd"',)
        strict = await w.ask("POST", CRONTABS, odd, query={"fieldValidation": "Strict"})
        assert (strict.status, strict.body["message"]) == (
            400,
            'CronTab in version "v1" cannot be handled as a CronTab: strict decoding error: '
            'unknown field "spec.odd"',
        )
        dry = await w.ask("POST", CRONTABS, crontab("dry"), query={"dryRun": "All"})
        assert dry.status == 201
        assert (await w.ask("GET", f"{CRONTABS}/dry")).status == 404
        wrong = await w.ask("POST", CRONTABS, crontab("b", cron=5))
        assert (wrong.status, wrong.body["message"]) == (
            422,
            f'CronTab.{GROUP} "b" is invalid: spec.cron: Invalid value: "integer": spec.cron in '
            'body must be of type string: "integer"',
        )


async def test_what_is_stored_gets_the_defaults_of_a_newer_schema_when_it_is_read() -> None:
    name = f"crontabs.{GROUP}"
    old, new = spec_schema(a={"type": "string"}), spec_schema(b={"type": "integer", "default": 7})
    async with site() as w:
        await established(w, definition(version(schema=old)))
        await w.ok("POST", CRONTABS, crontab(a="x"))
        found = await w.ok("GET", f"{DEFINITIONS}/{name}")
        found["spec"]["versions"] = [version(schema=new)]
        assert (await w.ok("PUT", f"{DEFINITIONS}/{name}", found))["metadata"]["generation"] == 2
        assert (await w.ok("GET", f"{CRONTABS}/a"))["spec"] == {"b": 7}
        assert (await w.ok("GET", CRONTABS))["items"][0]["spec"] == {"b": 7}


async def test_status_and_scale_are_subresources_where_the_definition_says_so() -> None:
    paths = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    scale = {**paths, "labelSelectorPath": ".status.selector"}
    properties: dict[str, Any] = {
        part: {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        for part in ("spec", "status")
    }
    chosen = version(
        schema={"type": "object", "properties": properties},
        subresources={"status": {}, "scale": scale},
    )
    async with site() as w:
        await established(w, definition(chosen))
        given = {**crontab(replicas=2), "status": {"replicas": 9}}
        made = await w.ok("POST", CRONTABS, given)
        assert "status" not in made
        status = {"status": {"replicas": 1, "selector": "a=b"}, "spec": {"replicas": 5}}
        done = await w.ok("PATCH", f"{CRONTABS}/a/status", status, content_type=MERGE)
        assert (done["spec"], done["status"]["replicas"]) == ({"replicas": 2}, 1)
        assert done["metadata"]["generation"] == 1
        found = await w.ok("GET", f"{CRONTABS}/a/scale")
        assert (found["spec"], found["status"]) == (
            {"replicas": 2},
            {"replicas": 1, "selector": "a=b"},
        )
        wanted = {"spec": {"replicas": 3}}
        scaled = await w.ok("PATCH", f"{CRONTABS}/a/scale", wanted, content_type=MERGE)
        assert scaled["spec"] == {"replicas": 3}
        assert (await w.ok("GET", f"{CRONTABS}/a"))["metadata"]["generation"] == 2
        below = {"spec": {"replicas": -1}}
        refused = await w.ask("PATCH", f"{CRONTABS}/a", below, content_type=MERGE)
        assert refused.body["message"].endswith(
            ".spec.replicas: Invalid value: -1: should be a non-negative integer"
        )


async def test_columns_and_selectable_fields_are_the_definitions() -> None:
    schema = spec_schema(color={"type": "string"}, since={"type": "string", "format": "date-time"})
    schema["properties"]["status"] = {
        "type": "object",
        "x-kubernetes-preserve-unknown-fields": True,
    }
    columns = [
        {"name": "Color", "type": "string", "jsonPath": ".spec.color"},
        {"name": "Ready", "type": "string", "jsonPath": '.status.c[?(@.type=="Ready")].status'},
        {"name": "Since", "type": "date", "jsonPath": ".spec.since", "priority": 1},
    ]
    chosen = version(
        schema=schema,
        additionalPrinterColumns=columns,
        selectableFields=[{"jsonPath": ".spec.color"}],
    )
    async with site() as w:
        await established(w, definition(chosen))
        ready = {"c": [{"type": "Old", "status": "?"}, {"type": "Ready", "status": "True"}]}
        red = {**crontab(color="red", since="2025-12-31T23:00:00Z"), "status": ready}
        await w.ok("POST", CRONTABS, red)
        await w.ok("POST", CRONTABS, crontab("b", color="blue"))
        shown = await w.ok("GET", CRONTABS, accept=TABLE)
        assert [column["name"] for column in shown["columnDefinitions"]] == [
            "Name",
            "Color",
            "Ready",
            "Since",
        ]
        assert [row["cells"] for row in shown["rows"]] == [
            ["a", "red", "True", "60m"],
            ["b", "blue", None, None],
        ]
        query = {"fieldSelector": "spec.color=blue"}
        listed = await w.ok("GET", CRONTABS, query=query)
        assert [item["metadata"]["name"] for item in listed["items"]] == ["b"]
        unknown = await w.ask("GET", CRONTABS, query={"fieldSelector": "spec.since=x"})
        assert (unknown.status, unknown.body["message"]) == (
            400,
            "field label not supported: spec.since",
        )


async def test_names_are_given_once_and_passed_on_when_they_are_freed() -> None:
    async with site() as w:
        await established(w, definition(names={"shortNames": ["ct"]}))
        other = definition(kind="Cart", names={"shortNames": ["ct"]})
        await w.ok("POST", DEFINITIONS, other)
        name = f"carts.{GROUP}"
        while "status" not in (found := await w.ok("GET", f"{DEFINITIONS}/{name}")) or not (
            found["status"].get("conditions")
        ):
            pass
        accepted, waiting = found["status"]["conditions"]
        assert (accepted["status"], accepted["reason"], accepted["message"]) == (
            "False",
            "ShortNamesConflict",
            '"ct" is already in use',
        )
        assert (waiting["type"], waiting["reason"]) == ("Established", "NotAccepted")
        assert (await w.ask("GET", f"/apis/{GROUP}/v1/carts")).status == 404
        await w.ok("DELETE", f"{DEFINITIONS}/crontabs.{GROUP}")
        await settled(w, name)
        assert (await w.ok("GET", f"/apis/{GROUP}/v1/carts"))["kind"] == "CartList"


async def test_rules_in_cel_are_compiled_with_the_definition_and_kept_by_its_objects() -> None:
    schema = spec_schema(low={"type": "integer"}, high={"type": "integer"})
    rule = {"rule": "self.low <= self.high", "message": "low is above high"}
    same = {"rule": "self.low == oldSelf.low", "message": "low is immutable"}
    schema["properties"]["spec"]["x-kubernetes-validations"] = [rule, same]
    bad = spec_schema(low={"type": "integer"})
    bad["properties"]["spec"]["x-kubernetes-validations"] = [{"rule": "self.other > 1"}]
    async with site() as w:
        refused = await w.ask("POST", DEFINITIONS, definition(version(schema=bad)))
        assert (refused.status, refused.body["details"]["causes"][0]["field"]) == (
            422,
            "spec.validation.openAPIV3Schema.properties[spec].x-kubernetes-validations[0].rule",
        )
        await established(w, definition(version(schema=schema)))
        wrong = await w.ask("POST", CRONTABS, crontab(low=2, high=1))
        said = f'CronTab.{GROUP} "a" is invalid: '
        assert wrong.body["message"] == f"{said}spec: Invalid value: low is above high"
        unchecked = await w.ask("POST", CRONTABS, crontab(low=2, high="1"))
        assert "some validation rules were not checked" in unchecked.body["message"]
        await w.ok("POST", CRONTABS, crontab(low=1, high=2))
        change = {"spec": {"low": 0}}
        refused = await w.ask("PATCH", f"{CRONTABS}/a", change, content_type=MERGE)
        assert refused.body["message"].endswith("low is immutable")


@pytest.mark.parametrize("spelled", ["namespace", "__namespace__"])
async def test_a_rule_names_a_reserved_word_and_warns_of_an_old_fault(
    spelled: str,
) -> None:
    schema = spec_schema(namespace={"type": "string"})
    async with site() as w:
        await established(w, definition(version(schema=schema)))
        await w.ok("POST", CRONTABS, crontab(namespace="b"))
        rule = {"rule": f"self.{spelled} == 'a'", "message": "not ours"}
        schema["properties"]["spec"]["x-kubernetes-validations"] = [rule]
        ruled = {"spec": {"versions": [version(schema=schema)]}}
        await w.ok("PATCH", f"{DEFINITIONS}/crontabs.{GROUP}", ruled, content_type=MERGE)
        assert (await w.ask("POST", CRONTABS, crontab("b", namespace="b"))).status == 422
        await w.ok("POST", CRONTABS, crontab("c", namespace="a"))
        labelled = {"metadata": {"labels": {"a": "b"}}}
        changed = await w.ask("PATCH", f"{CRONTABS}/a", labelled, content_type=MERGE)
        assert (changed.status, changed.warnings) == (200, ("spec: Invalid value: not ours",))


async def test_columns_show_lists_as_json_and_scales_their_counts() -> None:
    paths = (".spec.l", ".spec..p", ".spec.l[1,0].p", ".spec.l[1::2].p")
    shown = [{"name": f"c{n}", "type": "string", "jsonPath": p} for n, p in enumerate(paths)]
    scale = {"specReplicasPath": ".spec.n", "statusReplicasPath": ".status.n"}
    served = version(additionalPrinterColumns=shown, subresources={"scale": scale})
    async with site() as w:
        await established(w, definition(served))
        made = await w.ok("POST", CRONTABS, crontab(n=3, l=[{"p": "x"}, {"p": "y"}]))
        table = await w.ok("GET", f"{CRONTABS}/a", accept=TABLE)
        assert table["rows"][0]["cells"] == ["a", '[{"p":"x"},{"p":"y"}]', "x", "y", "y"]
        assert table["metadata"] == {"resourceVersion": made["metadata"]["resourceVersion"]}
        table = await w.ok("GET", f"{CRONTABS}/a/scale", accept=f"{TABLE}beta1")
        (row,) = table["rows"]
        assert (row["cells"][:3], row["object"]["apiVersion"]) == (["a", 3, 0], table["apiVersion"])


async def test_openapi_spells_out_what_extensions_imply() -> None:
    inner = {"type": "object", "x-kubernetes-embedded-resource": True, "properties": {"a": TEXT}}
    schema = spec_schema(port={"x-kubernetes-int-or-string": True}, inner=inner, tz=TEXT)
    served = version(schema=schema, selectableFields=[{"jsonPath": ".spec.tz"}])
    async with site() as w:
        await established(w, definition(served))
        v3 = (await w.ok("GET", f"/openapi/v3/apis/{GROUP}/v1"))["components"]["schemas"]
        v2 = (await w.ok("GET", "/openapi/v2"))["definitions"]
    for document, default in ((v2, None), (v3, "x")):
        told = document["com.example.stable.v1.CronTab"]
        assert told["x-kubernetes-selectable-fields"] == [{"fieldPath": "spec.tz"}]
        fields = told["properties"]["spec"]["properties"]
        assert fields["inner"]["properties"].keys() == {"a", "apiVersion", "kind", "metadata"}
        assert fields["tz"].get("default") == default
    assert fields["port"]["anyOf"] == [{"type": "integer"}, {"type": "string"}]


@pytest.mark.parametrize(("depth", "status"), [(90, 201), (100, 400), (5000, 400)])
async def test_a_deep_schema_is_served_or_refused_by_its_depth(depth: int, status: int) -> None:
    nested = b'{"type":"object","properties":{"a":' * depth + b'{"type":"string"}' + b"}}" * depth
    body = orjson.dumps(definition(version(schema={"here": 0}))).replace(b'{"here":0}', nested)
    async with site() as w:
        answered = await w.ask("POST", DEFINITIONS, body)
        assert answered.status == status
        if status == 400:
            assert "depth" in answered.body["message"]
            return
        await settled(w, f"crontabs.{GROUP}")
        value = orjson.loads(b'{"a":' * depth + b'"end"' + b"}" * depth)
        assert (await w.ok("POST", CRONTABS, crontab() | value))["a"] == value["a"]
        await w.ok("GET", f"/openapi/v3/apis/{GROUP}/v1")
        await w.ok("GET", "/openapi/v2")


async def test_an_object_with_items_is_one_row_all_the_same() -> None:
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    async with site() as w:
        await established(w, definition(version(schema=anything)))
        await w.ok("POST", CRONTABS, crontab() | {"items": ["x", "y"]})
        table = await w.ok("GET", f"{CRONTABS}/a", accept=TABLE)
        assert [row["cells"][0] for row in table["rows"]] == ["a"]
