"""An instance of a generated class comes back with the same values and types, by any route."""

import logging
from copy import copy
from dataclasses import replace

import pytest
from hypothesis import HealthCheck, Phase, given, settings

from kube_actors.api.resource_classes import to_object
from kube_actors.api.resource_classes.fields import fields_of, is_model
from kube_actors.client.remote import connect
from kube_actors.plugins import CustomController, ObjectMeta, Result, crd_of
from tests.client.real_apiserver import real_apiserver
from tests.plugins.generated_classes import STYLES, catalogue, resources
from tests.plugins.test_class_fields import small_cluster
from tests.support.property_examples import examples

pytestmark = pytest.mark.anyio
LABELS = {"changed": "even-if-the-spec-is-equal"}


def drawn(strategy, count):
    """Return examples, so that they can share a cluster."""
    found = []

    @settings(max_examples=count, suppress_health_check=list(HealthCheck), phases=[Phase.generate])
    @given(strategy)
    def collect(example):
        found.append(example)

    collect()
    return found


def cases(count):
    every_type = [case for style in STYLES for case in drawn(catalogue(style), 2)[1:]]
    return every_type + drawn(resources(), count)


def changed(instance, **fields):
    result = copy(instance)
    for name, value in fields.items():
        setattr(result, name, value)
    return result


def types_in(value):
    """Return the type of a value and of each of its parts, which ``==`` does not compare."""
    if is_model(type(value)):
        parts = [types_in(getattr(value, field.name)) for field in fields_of(type(value))]
    elif isinstance(value, dict):
        parts = {key: (type(key), types_in(item)) for key, item in value.items()}
    elif isinstance(value, set | frozenset):
        parts = {item: type(item) for item in value}
    else:
        parts = list(map(types_in, value)) if isinstance(value, list | tuple) else None
    return type(value), parts


def assert_same(found, wanted):
    assert found == wanted
    assert types_in(found) == types_in(wanted)


def empties(live, wanted):
    if not (isinstance(live, dict) and isinstance(wanted, dict)):
        return False
    is_emptied = bool(live) and not wanted
    return is_emptied or any(empties(live.get(key), item) for key, item in wanted.items())


async def check_round_trips(client, cls, values, is_kubernetes=False):
    async def apply(instance):
        live = await client.get(cls, instance.metadata.name)
        # Kubernetes turns a mapping that an apply empties into null.
        if is_kubernetes and empties(to_object(live)["spec"], to_object(instance)["spec"]):
            metadata = replace(live.metadata, labels=instance.metadata.labels)
            await client.update(changed(live, spec=instance.spec, metadata=metadata))
        else:
            await client.apply(instance)

    first, second, third, fourth = values
    await client.apply([crd_of(cls), cls(metadata=ObjectMeta("applied"), spec=first)])
    for value in (second, third, fourth):
        await apply(cls(metadata=ObjectMeta("applied"), spec=value))
        assert_same((await client.get(cls, "applied")).spec, value)
    await client.delete(cls, "applied")

    found = await client.create(cls(metadata=ObjectMeta("a"), spec=first))
    assert_same(found.spec, first)
    await apply(cls(metadata=ObjectMeta("a"), spec=second))
    found = await client.get(cls, "a")
    assert_same(found.spec, second)
    found = await client.update(changed(found, spec=third))
    assert_same(found.spec, third)
    for value in (first, second):
        found = await client.update_status(changed(found, status=value))
        assert_same(found.status, value)
    version = found.metadata.resource_version
    await apply(changed(found, spec=fourth, metadata=replace(found.metadata, labels=LABELS)))
    found = await client.wait_for(cls, "a", lambda seen: seen.spec == fourth, timeout_s=0)
    assert_same((found.spec, found.status), (fourth, second))
    assert_same(await client.items(cls), [found])
    assert_same(await client.list(cls), [found])
    async with client.watch(cls, resource_version=version) as events:
        seen = (await anext(events)).decode()
        if not seen.metadata.labels:  # The fields have changed their manager, but not their values.
            assert_same(seen.spec, third)
            seen = (await anext(events)).decode()
        assert_same(seen.spec, fourth)


async def test_generated_instances_come_back_equal_and_without_a_warning(caplog):
    async with small_cluster() as cluster:
        for cls, values in cases(examples(25)):
            await check_round_trips(cluster.client, cls, values)
    assert [each.message for each in caplog.records if each.levelno >= logging.WARNING] == []


async def test_a_controller_gets_every_type_and_writes_it_to_the_status():
    kinds = [drawn(catalogue(style), 2)[-1] for style in STYLES]
    echoes = [
        CustomController(style, cls, lambda obj, _: Result(status=obj.spec))
        for style, (cls, _) in zip(STYLES, kinds, strict=True)
    ]
    async with small_cluster(*echoes) as cluster:
        for cls, values in kinds:
            await cluster.client.apply(crd_of(cls))
            for value in values:
                await cluster.client.apply(cls(metadata=ObjectMeta("a"), spec=value))
                found = await cluster.wait_for(cls, "a", lambda obj, v=value: obj.status == v)
                assert_same(found.status, value)


@pytest.mark.real_time
@pytest.mark.system("kube-apiserver", "etcd", "etcdctl")
async def test_kubernetes_accepts_the_generated_definitions_and_instances(tmp_path):
    with real_apiserver(tmp_path) as kubeconfig:
        async with connect(kubeconfig) as client:
            for cls, values in cases(10):
                await check_round_trips(client, cls, values, is_kubernetes=True)
