"""attrs classes, dataclasses and pydantic models as custom resources."""

import enum
import subprocess
import sys
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime

import anyio
import attrs
import pydantic
import pytest
from pydantic.alias_generators import to_camel

from kube_actors import Cluster, StatusError
from kube_actors.api.resource_classes import from_invalid_object, from_object, to_object
from kube_actors.api.resource_classes.writing import encode
from kube_actors.plugins import CustomController, ObjectMeta, Result, crd_of, custom_resource
from tests.cluster.few_controllers import only

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)
Tier = enum.Enum("Tier", {"HOT": "Hot", "COLD": "Cold"})


class StrictModel(
    pydantic.BaseModel, strict=True, extra="forbid", alias_generator=to_camel, validate_by_name=True
):
    pass


STYLES = {
    "attrs": (attrs.frozen, object),
    "dataclass": (dataclass(frozen=True, slots=True), object),
    "pydantic": (lambda cls: cls, pydantic.BaseModel),
    "strict-pydantic": (lambda cls: cls, StrictModel),
    "pydantic-dataclass": (pydantic.dataclasses.dataclass, object),
}


def declare(style):
    decorate, base = STYLES[style]

    def validate(self, _context=None):
        if self.bucket_name == "invalid":
            raise ValueError("no such bucket")

    @decorate
    class Spec(base):
        bucket_name: str
        run_at: list[datetime]
        tier: Tier = Tier.COLD
        __attrs_post_init__ = __post_init__ = model_post_init = validate

    @custom_resource("example.com/v1")
    @decorate
    class Backup(base):
        metadata: ObjectMeta
        spec: Spec
        status: Spec | None = None

    return Backup, Spec


def backup(name="b", **spec):
    spec = {"bucketName": "x", "runAt": ["2030-01-01T12:00:00Z"], "tier": "Hot", **spec}
    return {
        "apiVersion": "example.com/v1",
        "kind": "Backup",
        "metadata": {"name": name},
        "spec": spec,
    }


def properties(cls):
    return crd_of(cls)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]


@pytest.mark.parametrize("style", STYLES)
def test_every_style_has_the_same_schema_and_round_trips(style):
    cls, _ = declare(style)
    assert properties(cls)["spec"] == {
        "type": "object",
        "properties": {
            "bucketName": {"type": "string"},
            "runAt": {"type": "array", "items": {"type": "string", "format": "date-time"}},
            "tier": {"type": "string", "enum": ["Hot", "Cold"], "default": "Cold"},
        },
        "required": ["bucketName", "runAt"],
    }
    obj = backup()
    obj["metadata"] |= {"creationTimestamp": "2030-01-01T12:00:00Z", "finalizers": ["a.io/b"]}
    found = from_object(cls, obj)
    assert (found.spec.tier, found.spec.run_at) == (Tier.HOT, [NOON])
    assert found.metadata.creation_timestamp == NOON
    assert to_object(found) == obj


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(
    "spec", [{"bucketName": "invalid"}, {"tier": "Warm"}, {"runAt": ["soon"]}, {"runAt": 1}]
)
def test_an_invalid_object_is_named_and_can_be_read_without_validation(style, spec):
    cls, spec_class = declare(style)
    with pytest.raises(ValueError, match=r'^spec.* \(in Backup "b"\)'):
        from_object(cls, backup(**spec))
    found = from_invalid_object(cls, backup(**spec))
    assert isinstance(found.spec, spec_class)
    assert encode(found.spec, "") == backup(**spec)["spec"]
    with pytest.raises(ValueError, match=r'^spec.* \(in Backup "b"\)'):
        to_object(found)


def test_pydantic_aliases_and_constraints_are_in_the_schema():
    @custom_resource("example.com/v1")
    class Link(pydantic.BaseModel):
        url: str = pydantic.Field(alias="baseURL", pattern="^http", description="Where.")
        ports: list[pydantic.PositiveInt] = pydantic.Field(max_length=2)

        @pydantic.model_validator(mode="before")
        @classmethod
        def lower(cls, data):
            return {**data, "baseURL": data["baseURL"].lower()}

    positive = {"type": "integer", "minimum": 0, "exclusiveMinimum": True}
    assert properties(Link) == {
        "baseURL": {"type": "string", "pattern": "^http", "description": "Where."},
        "ports": {"type": "array", "items": positive, "maxItems": 2},
    }
    assert from_object(Link, {"baseURL": "HTTP:", "ports": []}).url == "http:"


def test_the_time_of_the_import_does_not_become_a_default():
    cls = make_dataclass("Day", [("day", date, field(default_factory=date.today))])
    assert properties(custom_resource("a.io/v1")(cls)) == {
        "day": {"type": "string", "format": "date"}
    }


@pytest.mark.system
def test_pydantic_is_not_imported_for_a_dataclass():
    program = """if True:
        import dataclasses, sys
        from kube_actors.plugins import custom_resource
        custom_resource("a.io/v1")(dataclasses.make_dataclass("A", [("spec", int)]))
        print("pydantic" in sys.modules)
    """
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "False\n"


@pytest.mark.anyio
@pytest.mark.parametrize(
    "style",
    [
        "attrs",
        pytest.param("dataclass", marks=pytest.mark.system),
        pytest.param("pydantic", marks=pytest.mark.system),
    ],
)
async def test_clients_get_instances_and_an_invalid_object_is_finalized(style):
    cls, spec_class = declare(style)
    finalized = []

    def finalize(obj, context):
        finalized.append((obj.spec.bucket_name, obj.spec.tier, len(context.list(cls))))

    controller = CustomController(
        "backups", cls, lambda obj, _: Result(status=obj.spec), finalize=finalize
    )
    async with Cluster(
        1, 0, listen=None, dns=False, controllers=[*only("garbage-collector"), controller]
    ) as cluster:
        client, spec = cluster.client, spec_class(bucket_name="x", run_at=[NOON])
        await client.apply([crd_of(cls), cls(metadata=ObjectMeta("b"), spec=spec)])
        await anyio.sleep(3)
        found = await client.get(cls, "b")
        assert (found.status, found.metadata.generation) == (spec, 1)
        assert await client.list(cls) == await client.items(cls) == [found]
        with pytest.raises(StatusError, match=r"spec\.tier"):
            await client.apply(backup(tier="Warm"))
        await client.apply(backup(bucketName="invalid"))
        await client.delete(cls, "b")
        await cluster.wait_for("backup/b", "delete", timeout_s=2)
    assert finalized == [("invalid", Tier.HOT, 1)]
