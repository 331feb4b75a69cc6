"""Seeded sequences of requests get the same answers here as from the real kube-apiserver."""

import json
import re
import ssl
from pathlib import Path

import httpx
import pytest

from kube_actors.api import DEFAULT_RELEASE
from tests.apiserver.differential.comparison import compare
from tests.apiserver.recorded.asking import HEADERS, furnish, subjects
from tests.apiserver.recorded.questions import objects
from tests.apiserver.recorded.test_recorded import asker
from tests.client.real_apiserver import real_apiserver

SEEDS = 20
APISERVER = Path("/work/build/bin/kube-apiserver")


def valid_objects():
    """Return a valid object without metadata of each built-in kind; of some kinds, several."""
    found = {name: valid for name, (valid, _) in subjects().items() if valid["kind"] != "Thing"}
    for name, obj in objects().items():
        valid = {key: value for key, value in obj.items() if key != "metadata"}
        if valid not in found.values():
            found[f"{obj['kind']}-{name}"] = valid
    return found


@pytest.fixture(scope="module")
def real_server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("apiserver")
    flags = ("--allow-privileged", "--service-cluster-ip-range=10.96.0.0/16")
    with real_apiserver(directory, *flags, program=str(APISERVER)) as kubeconfig:
        url = json.loads(kubeconfig.read_text())["clusters"][0]["cluster"]["server"]
        yield url, ssl.create_default_context(cafile=directory / "apiserver.crt")
