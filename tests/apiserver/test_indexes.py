"""Selective lists find what a look at everything finds, and do not look at everything."""

import random

import anyio
import orjson
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.actor import Blob
from kube_actors.api import BUILTIN
from kube_actors.api.selectors import parse_field_selector, parse_label_selector
from kube_actors.apiserver.cache import Entry, ResourceCache, Selection, WatchCache
from kube_actors.apiserver.objects import object_key
from kube_actors.store.messages import KeyValue
from tests.support.property_examples import examples

PODS = BUILTIN.find("pods")
LABELS = ("", "a=1", "a in (1,2,1)", "a!=1", "a=", "a=1,b=2", *(f"{key}=1" for key in "bcdefghij"))
FIELDS = ("", "", "spec.nodeName=1", "spec.nodeName=", "spec.nodeName!=1", "metadata.name=7")


def entry(namespace: str, name: str, node: str, labels: dict[str, str]) -> Entry:
    meta = {"name": name, "namespace": namespace, "labels": labels}
    value = orjson.dumps({"metadata": meta, "spec": {"nodeName": node}})
    return Entry(PODS, object_key("", "pods", namespace, name), namespace, name, value, 1)


def selection(namespace: str, labels: str, fields: str) -> Selection:
    return Selection(namespace, "", parse_label_selector(labels), parse_field_selector(fields))


@settings(max_examples=examples(10))
@given(st.integers())
def test_nothing_is_missed_whatever_changes_between_lists(seed: int) -> None:
    rng, cache = random.Random(seed), ResourceCache(PODS, ring_max=1, buffer_max=1, bytes_max=1)
    values = ("", "1", "2")
    for _ in range(30):
        for _ in range(10):
            labels = {key: rng.choice(values) for key in rng.sample("abc", 2)}
            made = entry(rng.choice("xy"), str(rng.randrange(60)), rng.choice(values), labels)
            cache.put(made, {})
        cache.delete(rng.choice(list(cache.entries())).key, 1, {})
        asked = selection(rng.choice(("", "x")), rng.choice(LABELS), rng.choice(FIELDS))
        found = list(filter(asked.matches, cache.within(asked)))
        assert found == list(filter(asked.matches, cache.entries()))


def test_who_asks_again_for_one_of_many_is_given_fewer_to_look_into_and_then_one() -> None:
    cache = ResourceCache(PODS, ring_max=1, buffer_max=1, bytes_max=1)
    for name in map(str, range(600)):
        cache.put(entry("x", name, name, {"a": name}), {})
    for asked in (selection("x", "a=0", ""), selection("", "", "spec.nodeName=0")):
        assert [len(cache.within(asked)) for _ in range(3)] == [344, 88, 1]


@pytest.mark.parametrize(("size", "shared"), [(100, True), (100_000, False)])
def test_masters_hold_one_entry_unless_its_value_is_too_large_to_be_remembered(
    size: int, shared: bool
) -> None:
    found = []
    for _ in range(2):
        cache = WatchCache(lambda *_: PODS, ring_max=10, buffer_max=10)
        kv = KeyValue(object_key("", "pods", "x", "p"), Blob(b" " * size), 2, 2, 1)
        anyio.run(cache.refill, 2, [kv])
        found.append(cache.resource("", "pods").get("x", "p"))
    assert found[0] is not None
    assert (found[0] is found[1]) == shared
