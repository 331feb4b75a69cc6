"""What is written as protobuf is read as the same object, and frames are those of Go's clients."""

from random import Random
from typing import Any

import pytest

from kube_actors.api import BUILTIN, Kind
from kube_actors.api.errors import StatusError
from kube_actors.api.schema import validate_structure
from kube_actors.apiserver import protobuf
from tests.apiserver.protobuf.trees import tree

# With Kubernetes another server has metrics.k8s.io.
ELSEWHERE = ("ComponentStatus", "NodeMetrics", "PodMetrics")
KINDS = [kind for kind in BUILTIN.all() if kind.kind not in ELSEWHERE]


def without_empty(value: Any) -> Any:
    """Leave out the empty lists that Go writes as such: protobuf has none, to Go they are nil."""
    if isinstance(value, dict):
        return {key: without_empty(each) for key, each in value.items() if each != []}
    return [without_empty(each) for each in value] if isinstance(value, list) else value


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: f"{kind.api_version}:{kind.kind}")
def test_an_object_survives_protobuf(kind: Kind) -> None:
    for seed in range(4):
        obj = validate_structure(kind, tree(kind, Random(seed))).obj
        again = validate_structure(kind, protobuf.decode(protobuf.encode(obj))).obj
        assert without_empty(again) == without_empty(obj)


def test_a_list_may_be_written_piece_by_piece() -> None:
    head = {"apiVersion": "v1", "kind": "ConfigMapList"}
    items = [{"metadata": {"name": name}, "data": {"k": name}} for name in "abc"]
    parts = [{"metadata": {"resourceVersion": "5"}}, {"items": items[:2]}, {"items": items[2:]}]
    raw = b"".join(protobuf.message({**head, **part}) for part in parts)
    found = protobuf.decode(protobuf.envelope("v1", "ConfigMapList", raw))
    assert found == {**head, "metadata": {"resourceVersion": "5"}, "items": items}


def test_bytes_are_those_of_the_published_format() -> None:
    # By hand from runtime.Unknown, core/v1.ConfigMap and meta/v1.ObjectMeta in generated.proto.
    obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "v"}}
    raw = b"\x0a\x03\x0a\x01a" + b"\x12\x06\x0a\x01k\x12\x01v"
    about = b"\x0a\x02v1\x12\x09ConfigMap"
    whole = b"k8s\x00\x0a\x0f" + about + b"\x12\x0d" + raw
    assert protobuf.encode(obj) == whole
    event = b"\x0a\x05ADDED\x12\x26\x0a\x24" + whole
    assert protobuf.watch_frame("ADDED", whole) == b"\x00\x00\x00\x2f" + event


def test_a_kind_without_protobuf_is_refused() -> None:
    with pytest.raises(protobuf.MalformedProtobuf, match="Table of meta"):
        protobuf.encode({"apiVersion": "meta.k8s.io/v1", "kind": "Table"})


@pytest.mark.parametrize("size", [100_000, 900_000])
def test_a_body_of_too_many_objects_is_refused_before_they_are_made(size: int) -> None:
    def second(raw: bytes) -> bytes:
        # An envelope holds what it is about as its second field, as a Pod has its spec and that
        # its containers.
        return protobuf.envelope("", "", raw)[4:]

    # The seventh field of a container is its environment: each variable is empty.
    body = protobuf.envelope("v1", "Pod", second(second(b"\x3a\x00" * size)))
    with pytest.raises(StatusError, match="limit is 100000 values") as caught:
        protobuf.decode(body)
    assert caught.value.code == 413


def test_a_long_text_is_one_value() -> None:
    obj = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"k": "\x0a" * 900_000}}
    assert protobuf.decode(protobuf.encode(obj)) == obj


@pytest.mark.parametrize("year", ["0001", "0999", "1969", "9999"])
def test_a_time_of_any_year_survives(year: str) -> None:
    metadata = {"creationTimestamp": f"{year}-01-01T00:00:02Z"}
    spec = {"renewTime": f"{year}-01-01T00:00:02.000003Z"}
    obj = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
    obj |= {"metadata": metadata, "spec": spec}
    assert protobuf.decode(protobuf.encode(obj)) == obj
