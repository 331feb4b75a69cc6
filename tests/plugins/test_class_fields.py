"""What generated classes do not cover: defaults, refusals, clearing, and an earlier release."""

import enum
import math
import os
import random
import secrets
import threading
import time
from dataclasses import InitVar, dataclass, field, make_dataclass, replace
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Literal

import attrs
import pydantic
import pytest
import yaml

import kube_actors
from kube_actors import Cluster, StatusError
from kube_actors.api.resource_classes import from_object, to_object
from kube_actors.plugins import CustomController, ObjectMeta, Result, crd_of, custom_resource
from tests.cluster.few_controllers import QUIET_MASTER, only
from tests.plugins.generated_classes import STYLES, make_class, resource
from tests.plugins.test_resource_classes import properties

USERS = ["admin"]


@dataclass
class Limits:
    cpu: int = 1


@dataclass
class MoreLimits(Limits):
    memory: int = 1


@dataclass
class Login:
    password: str = field(default_factory=secrets.token_hex)


@dataclass
class Tree:
    children: "list[Tree]"


@dataclass
class Seeded:
    seed: InitVar[int]


@attrs.frozen
class Doubled:
    size: int = attrs.field(converter=lambda size: size * 2)


def holder(hint, style="dataclass", **options):
    """Declare a kind whose spec has the field ``x``; return the kind, and a maker of instances."""
    spec = make_class(style, "Spec", {"x": (hint, options)})
    cls = resource(style, spec)
    return cls, lambda x: cls(metadata=ObjectMeta("a"), spec=spec(x=x))


def read_back(instance):
    return from_object(type(instance), to_object(instance))


def small_cluster(*controllers):
    names = [*only(), *controllers]
    return Cluster(1, 0, listen=None, dns=False, controllers=names, timings=QUIET_MASTER)


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(
    ("factory", "default", "is_required"),
    [
        (list, [], False),
        (lambda: ["admin"], ["admin"], False),
        (lambda: [user.upper() for user in USERS], ["ADMIN"], False),
        (USERS.copy, ["admin"], False),
        (Limits, {"cpu": 1}, False),
        (partial(Limits, 2), {"cpu": 2}, False),
        (lambda: secrets.token_hex(), None, True),  # noqa: PLW0108
        (lambda: random.random() < 0.5, None, True),
        (Login, None, True),
        (time.time, None, False),
        (time.time_ns, None, False),
        (date.today, None, False),
        (lambda: time.time() // 10**9, None, False),
        (lambda: datetime.now(UTC).year, None, False),
        (lambda: datetime.now(UTC).isoformat(), None, False),
        (lambda: os.environ.get("TOKEN", "secret"), None, False),
    ],
)
def test_only_a_constant_becomes_a_default_and_a_random_field_is_required(
    style, factory, default, is_required
):
    schema = properties(holder(Any, style, default_factory=factory)[0])["spec"]
    assert schema["properties"]["x"].get("default") == default
    assert ("required" in schema) == is_required


@pytest.mark.anyio
@pytest.mark.parametrize("without_class", ["apiserver.objects.rules", "client.verbs"])
@pytest.mark.parametrize(
    ("hint", "options", "spec"),
    [
        (str, {"default_factory": secrets.token_hex}, {}),
        (Login, {"default_factory": Login}, {}),
        (Login | None, {}, {"x": {}}),
        (list[Login], {}, {"x": [{}, {"password": "given"}]}),
        (dict[str, Login], {}, {"x": {"ann": {}}}),
    ],
)
async def test_each_manifest_that_omits_a_random_field_gets_its_own_value_and_keeps_it(
    hint, options, spec, without_class, monkeypatch
):
    monkeypatch.setattr(f"kube_actors.{without_class}.with_generated_fields", lambda obj, *_: obj)
    cls, _ = holder(hint, **options)
    header = {"apiVersion": "example.com/v1", "kind": cls.__name__, "spec": spec}
    first, second = (header | {"metadata": {"name": name}} for name in "ab")
    async with small_cluster() as cluster:
        client = cluster.client
        await client.apply([crd_of(cls), first])
        await client.create(second)
        stored = await client.get(cls, "a")
        assert stored.spec != (await client.get(cls, "b")).spec
        await client.apply(first)
        version = (await client.get(cls, "a")).metadata.resource_version
        await client.update(header | {"metadata": {"name": "a", "resourceVersion": version}})
        found = await client.get(cls, "a")
        assert (found.spec, found.metadata.generation) == (stored.spec, 1)
        with pytest.raises(StatusError, match=r"spec\.x"):
            await client.apply(first | {"spec": {"x": 5}})


@pytest.mark.parametrize(
    ("hint", "reason"),
    [
        (Limits | Login, r"Limits \| Login cannot be told apart.*give each class a tag"),
        (str | Path, "cannot be told apart"),
        (list[int] | set[str], "cannot be told apart"),
        (dict[float, str], "no keys of type"),
        (Tree, "cannot be recursive; use dict"),
        (make_dataclass("Early", [("next", "Later")]), "define that class first"),
        (make_dataclass("Twins", [("a_1", int), ("a1", int)]), "a_1 and a1 are both stored as"),
        (Seeded, "cannot be built from its fields.*seed"),
        (complex, "has no OpenAPI schema"),
        (enum.Enum("Mixed", {"A": 1, "B": [2]}), "has no OpenAPI schema"),
    ],
)
def test_a_class_that_cannot_be_read_back_is_refused(hint, reason):
    with pytest.raises(TypeError, match=rf"^Kind\d+\.spec\.x.*{reason}"):
        holder(hint)


@pytest.mark.parametrize(
    ("hint", "value", "reason"),
    [
        (float | None, math.nan, "JSON has no nan"),
        (list[float], [math.inf], "JSON has no inf"),
        (int, 2**63, "64 bits"),
        (str, "\ud800", "not valid Unicode"),
        (datetime, datetime(2030, 1, 1), "no time zone"),
        (Limits, MoreLimits(), "Limits lacks fields of MoreLimits"),
        (Any, {1}, "this set would be read back as a different list"),
        (dict, {1: 2}, "this dict would be read back"),
        (Any, object(), "has no JSON form"),
        (Doubled, Doubled(1), "changes this value at every read"),
    ],
)
def test_a_value_that_would_be_lost_is_rejected_at_the_write(hint, value, reason):
    with pytest.raises(ValueError, match=rf"^Kind\d+\.spec\.x.*{reason}"):
        to_object(holder(hint)[1](value))


def test_a_status_that_its_class_would_reject_at_the_next_read_is_not_written():
    status = make_dataclass("Status", [("ready", int)])("three")
    with pytest.raises(ValueError, match=r"^Status\.ready: expected"):
        to_object(status)


def test_a_value_of_a_similar_type_is_still_written_and_is_logged_once(caplog):
    make = holder(list[int])[1]
    assert [to_object(make((1, 2)))["spec"] for _ in range(2)] == [{"x": [1, 2]}] * 2
    [warning] = caplog.messages
    assert warning.endswith("spec.x: this tuple would be read back as a different list")


def test_none_is_left_out_of_a_dict_whose_type_has_no_none():
    assert to_object(holder(dict[str, str])[1]({"a": None}))["spec"] == {"x": {}}


def test_a_default_that_json_lacks_is_left_out():
    make = holder(float, default=math.inf)[1]
    assert (to_object(make(math.inf))["spec"], read_back(make(math.inf)).spec.x) == ({}, math.inf)


def test_private_and_computed_fields_come_back_and_an_assigned_value_is_logged(caplog):
    @attrs.define
    class Spec:
        _size: int = attrs.field(converter=int)
        twice: int | None = attrs.Factory(lambda self: self._size * 2, takes_self=True)
        total: int = attrs.field(init=False, default=0)
        lock: Any = attrs.field(init=False, factory=threading.Lock, eq=False)

        def __attrs_post_init__(self):
            self.total = self._size + 1

    instance = holder(Spec)[1](Spec("1", None))
    assert to_object(instance)["spec"]["x"] == {"Size": 1, "twice": None}
    assert read_back(instance) == instance
    assert not caplog.messages
    instance.spec.x.total = 7
    assert "total" not in to_object(instance)["spec"]["x"]
    assert "a field with init=False is not stored" in caplog.text
    stale = {"metadata": {}, "spec": {"x": {"Size": 1, "total": 7}}}
    assert from_object(type(instance), stale).spec.x.total == 2


def test_pydantic_extras_and_discriminators_come_back_and_private_attributes_are_logged(caplog):
    class S3(pydantic.BaseModel, extra="allow"):
        store_type: Literal["s3"] = "s3"
        _token: str = ""

    class Disk(pydantic.BaseModel, strict=True):
        store_type: Literal["disk"] = "disk"
        every: timedelta = pydantic.Field(alias="runEvery")

    make = holder(Annotated[S3 | Disk, pydantic.Field(discriminator="store_type")], "pydantic")[1]
    for value in (Disk(runEvery=timedelta(1)), S3(some_region=None)):
        assert read_back(make(value)).spec.x == value
    assert not caplog.messages
    value._token = "t"
    to_object(make(value))
    assert "a private attribute" in caplog.text


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(
    ("hint", "text", "value"),
    [
        (timedelta, "1h30m", timedelta(minutes=90)),
        (timedelta, "250ms", timedelta(seconds=0.25)),
        (Decimal, "5", Decimal(5)),
        (dict[int, str], "{'80': http}", {80: "http"}),
        (set[str], "[b, a]", {"a", "b"}),
        (bytes, "/w==", b"\xff"),
    ],
)
def test_values_are_spelled_as_elsewhere_in_kubernetes(style, hint, text, value):
    obj = yaml.safe_load(f"{{metadata: {{name: a}}, spec: {{x: {text}}}}}")
    assert from_object(holder(hint, style)[0], obj).spec.x == value


@dataclass
class Plan:
    keep_days: int | None = 30
    note: str | None = None
    owner: str | None = None
    total: int = field(init=False, default=0)

    def __post_init__(self):
        self.total = len(self.note or "")


@dataclass
class Progress:
    note: str | None = "new"


@custom_resource("example.com/v1")
@dataclass
class Backup:
    metadata: ObjectMeta
    spec: Plan
    status: Progress = field(default_factory=Progress)


@pytest.mark.anyio
async def test_apply_clears_the_fields_of_an_instance_and_keeps_those_of_other_managers(caplog):
    async with small_cluster() as cluster:
        client, meta = cluster.client, ObjectMeta("a")
        await client.apply(crd_of(Backup))
        await client.create(Backup(replace(meta, labels={"mine": "1"}), Plan(1, "note")))
        theirs = {"metadata": {"labels": {"theirs": "1"}}, "spec": {"owner": "ann"}}
        await client.patch(Backup, "a", theirs, manager="other")
        for days in (2, 3):
            await client.apply(Backup(meta, Plan(days)), force=False)
            found = await client.get(Backup, "a")
            assert (found.spec, found.metadata.labels) == (Plan(days, None, "ann"), {"theirs": "1"})
        with pytest.raises(StatusError, match='conflict with "other"'):
            await client.apply(Backup(meta, Plan(owner="bob")), force=False)
        await client.apply(replace(found, spec=Plan(5)), force=False)
        assert (await client.get(Backup, "a")).spec == Plan(5, None, "ann")
        assert "apply did not clear spec.owner: use update" in caplog.text
        with pytest.raises(StatusError, match="has been modified"):
            await client.apply(replace(found, spec=Plan(4)))


@pytest.mark.anyio
@pytest.mark.parametrize("is_read", [False, True])
async def test_an_apply_that_drops_the_last_finalizer_ends_the_object(is_read):
    async with small_cluster() as cluster:
        client, meta = cluster.client, ObjectMeta("a")
        await client.apply(crd_of(Backup))
        await client.create(Backup(replace(meta, finalizers=("example.com/hold",)), Plan()))
        await client.delete(Backup, "a")
        if is_read:
            meta = replace((await client.get(Backup, "a")).metadata, finalizers=())
        await client.apply(Backup(meta, Plan()))
        assert await client.items(Backup) == []


@pytest.mark.anyio
@pytest.mark.parametrize("after", ["GET", "PATCH"])
async def test_apply_of_a_read_instance_undoes_no_write_between_its_requests(after, monkeypatch):
    async with small_cluster() as cluster:
        client = cluster.client
        await client.apply(crd_of(Backup))
        found = await client.create(Backup(ObjectMeta("a"), Plan(1, "note")))
        call = type(client)._call

        async def interrupted(self, request):
            answer = await call(self, request)
            if self is client and request.method == after:
                monkeypatch.undo()
                await client.patch(Backup, "a", {"spec": {"keepDays": 2}})
            return answer

        monkeypatch.setattr(type(client), "_call", interrupted)
        with pytest.raises(StatusError, match="has been modified"):
            await client.apply(replace(found, spec=Plan(1)))
        assert (await client.get(Backup, "a")).spec == Plan(2, "note")


@pytest.mark.anyio
async def test_an_applied_empty_dict_replaces_a_value_of_another_type():
    cls, make = holder(Any)
    async with small_cluster() as cluster:
        await cluster.client.apply(crd_of(cls))
        for value in (5, {}, [1], {}, "text", {}):
            await cluster.client.apply(make(value))
            assert (await cluster.client.get(cls, "a")).spec.x == value


@pytest.mark.anyio
async def test_a_manifest_drops_what_an_applied_instance_set():
    async with small_cluster() as cluster:
        client, fresh = cluster.client, Backup(ObjectMeta("a"), Plan(note="note"))
        await client.apply([crd_of(Backup), fresh])
        await client.apply(replace(await client.get(Backup, "a"), spec=Plan(owner="bob")))
        await client.apply(to_object(fresh) | {"spec": {"keepDays": 1}})
        assert (await client.get(Backup, "a")).spec == Plan(1)


@pytest.mark.anyio
async def test_create_and_update_log_an_ignored_status_and_wait_for_takes_a_keyword(caplog):
    async with small_cluster() as cluster:
        await cluster.client.apply(crd_of(Backup))
        found = await cluster.client.create(Backup(ObjectMeta("a"), Plan(), Progress("done")))
        await cluster.client.update(replace(found, status=Progress("done")))
        assert [text.split()[2] for text in caplog.messages] == ["create", "update"]
        for waiter in (cluster, cluster.client):
            assert await waiter.wait_for(Backup, "a", condition=lambda b: b.spec.keep_days) == found


@pytest.mark.anyio
async def test_valid_values_come_back_and_an_unreadable_value_is_not_created():
    name = Annotated[str, pydantic.Field(pattern=r"^\w+\s[\d-]$")]
    cases = [(float, 2.0), (pydantic.Base64Bytes, b"aGk="), (name, "Zoë 1")]
    async with small_cluster() as cluster:
        client = cluster.client
        for hint, value in cases:
            cls, make = holder(hint, "dataclass" if hint is float else "pydantic")
            await client.apply(crd_of(cls))
            assert repr((await client.create(make(value))).spec) == repr(make(value).spec)
        with pytest.raises(StatusError, match="should match"):
            await client.patch(cls, "a", {"spec": {"x": "€ 1"}})
        cls, make = holder(pydantic.Base64Str, "pydantic")
        await client.apply(crd_of(cls))
        for write in (client.create, client.apply):
            with pytest.raises(ValueError, match="Base64"):
                await write(make("aGk="))
        assert not (await client.list_all(cls))["items"]


def test_a_clock_under_virtual_time_is_no_constant_default():
    async def main():
        for factory in (time.time, time.time_ns, date.today, lambda: int(time.time())):
            schema = properties(holder(Any, default_factory=factory)[0])["spec"]
            assert "required" not in schema
            assert "default" not in schema["properties"]["x"]

    kube_actors.run(main, virtual_time=True)


@pytest.mark.anyio
async def test_a_controller_gets_none_and_clears_a_status_that_wait_for_returns():
    def reconcile(backup, _):
        return Result(status=Progress(backup.spec.keep_days and "limited"))

    async with small_cluster(CustomController("backups", Backup, reconcile)) as cluster:
        await cluster.client.apply([crd_of(Backup), Backup(ObjectMeta("a"), Plan(None))])
        found = await cluster.wait_for(Backup, "a", lambda backup: backup.status.note is None)
        assert (found.spec, found.status) == (Plan(None), Progress(None))
        with pytest.raises(TimeoutError, match="'NoneType' object has no attribute"):
            await cluster.wait_for(Backup, "a", lambda b: b.spec.note.upper(), timeout_s=1)
        with pytest.raises(AttributeError, match="notes"):
            await cluster.wait_for(Backup, "a", lambda backup: backup.spec.notes)
        with pytest.raises(TypeError, match="a kind, a name and a condition"):
            await cluster.wait_for(Backup, lambda backup: True, "Ready")
        await cluster.client.delete(Backup, "a")
        assert await cluster.wait_for(Backup, "a", "delete") is None


@pytest.mark.anyio
async def test_a_class_whose_status_has_no_default_can_be_created():
    fields = [("metadata", ObjectMeta), ("status", Progress)]
    cls = custom_resource("example.com/v1")(make_dataclass("Run", fields))
    async with small_cluster() as cluster:
        await cluster.client.apply(crd_of(cls))
        assert (await cluster.client.create(cls(ObjectMeta("a"), Progress()))).status == Progress()


@pytest.mark.anyio
async def test_apply_logs_an_ignored_status_but_no_empty_or_unchanged_status(caplog):
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}}
    async with small_cluster() as cluster:
        client, fresh = cluster.client, Backup(ObjectMeta("a"), Plan())
        await client.apply([crd_of(Backup), fresh, quota])
        found = await client.update_status(
            replace(await client.get(Backup, "a"), status=Progress("done"))
        )
        await client.apply([replace(found, spec=Plan(1)), fresh])
        stored = await client.update_status(quota | {"status": {"used": {"pods": "1"}}})
        stored["metadata"].pop("managedFields", None)
        await client.apply([stored, quota | {"status": {"used": {}}}])
        assert not caplog.messages
        await client.apply(replace(fresh, status=Progress("failed")))
        await client.apply(quota | {"status": {"used": {"pods": "2"}}})
    assert [text.partition(": write")[0] for text in caplog.messages] == [
        "Backup a: apply ignores the status of a Backup",
        "ResourceQuota q: apply ignores the status of a ResourceQuota",
    ]


@pytest.mark.anyio
async def test_the_definition_and_objects_of_release_ed526687_keep_working(caplog):
    released = Path(__file__).with_name("backups_of_ed526687.yaml")
    async with small_cluster() as cluster:
        client = cluster.client
        await client.apply(released)
        caplog.clear()
        found = await client.get(Backup, "old")
        assert (found.spec, found.status) == (Plan(note="note"), Progress())
        await client.apply(Backup(ObjectMeta("old"), Plan(7)))
        assert (await client.get(Backup, "old")).spec == Plan(7)
        assert not caplog.messages
        unlimited = Backup(ObjectMeta("old"), Plan(None))
        await client.apply(unlimited)
        assert "None was not stored in spec.keepDays: apply crd_of(Backup)" in caplog.text
        await client.apply(crd_of(Backup))
        await client.apply(unlimited)
        assert (await client.get(Backup, "old")).spec == Plan(None)
