"""Only a protobuf body with many values is processed in the worker thread."""

import pytest

from kube_actors.apiserver import protobuf
from kube_actors.apiserver.decoding import is_heavy_body
from kube_actors.apiserver.request import Credentials, Query, Request
from tests.api.objects import at, valid


@pytest.mark.parametrize(
    ("obj", "is_heavy"),
    [
        (valid("Deployment"), False),
        (at(valid("ConfigMap"), "data", {"a": "text " * 5000}), False),
        (at(valid("ConfigMap"), "data", {"a": "text " * 10_000}), True),
        (at(valid("Pod"), "spec.containers", [{}] * 1001), True),
        ({"apiVersion": "apps/v1", "kind": "ControllerRevision", "data": {"a": [1] * 1001}}, True),
    ],
    ids=["ordinary", "a long text", "a very long text", "empty containers", "embedded JSON"],
)
def test_the_number_of_values_or_a_great_size_makes_a_body_heavy(obj, is_heavy):
    body = protobuf.encode(obj)
    request = Request(
        method="POST",
        path="/",
        query=Query(),
        credentials=Credentials(),
        body=body,
        content_type=protobuf.MEDIA_TYPE,
    )
    assert is_heavy_body(request) == is_heavy
