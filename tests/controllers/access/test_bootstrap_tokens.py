"""Bootstrap tokens end in time, and sign what joiners read."""

import base64

from kube_actors.controllers.access.bootstrap_tokens import BOOTSTRAP_SIGNER, TOKEN_CLEANER
from kube_actors.controllers.loop import RequeueAfter
from tests.controllers.world import START_S, World, timestamp


def token(number, *, until="", signs="true"):
    data = {
        "token-id": number,
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-signing": signs,
        "expiration": until,
    }
    coded = {key: base64.b64encode(text.encode()).decode() for key, text in data.items()}
    meta = {"name": f"bootstrap-token-{number}", "namespace": "kube-system"}
    type_ = "bootstrap.kubernetes.io/token"
    return {"apiVersion": "v1", "kind": "Secret", "metadata": meta, "type": type_, "data": coded}


def info(**data):
    meta = {"name": "cluster-info", "namespace": "kube-public"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}


def test_a_token_goes_when_its_time_is_over_and_one_without_an_end_stays():
    world = World(token("aaaaaa", until=timestamp(START_S + 60)), token("bbbbbb"))
    key = "kube-system/bootstrap-token-aaaaaa"
    assert world.decide(TOKEN_CLEANER, key) == (RequeueAfter(60.0),)
    world.now_s += 60
    world.settle(TOKEN_CLEANER)
    assert [one["metadata"]["name"] for one in world.all("secrets")] == ["bootstrap-token-bbbbbb"]


def test_each_signing_token_has_its_signature_and_no_other_has():
    old = {"jws-kubeconfig-gone00": "x", "kubeconfig": "hello"}
    world = World(info(**old), token("abcdef"), token("bbbbbb", signs="false"))
    world.settle(BOOTSTRAP_SIGNER)
    data = world.get("ConfigMap", "cluster-info", "kube-public")["data"]
    assert sorted(data) == ["jws-kubeconfig-abcdef", "kubeconfig"]
    header, nothing, signed = data["jws-kubeconfig-abcdef"].split(".")
    assert base64.urlsafe_b64decode(header + "==") == b'{"alg":"HS256","kid":"abcdef"}'
    assert (nothing, len(signed)) == ("", 43)
