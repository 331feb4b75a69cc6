"""Descriptions come from the official client if it is installed, and nothing depends on them."""

import subprocess
import sys

import pytest
from kubernetes import client

from kube_actors.api.data import definitions, descriptions, parameter_description


@pytest.mark.parametrize(
    ("definition", "model"),
    [
        ("io.k8s.api.core.v1.PodSpec", client.V1PodSpec),
        ("io.k8s.api.core.v1.Event", client.CoreV1Event),
        ("io.k8s.api.events.v1.Event", client.EventsV1Event),
        ("io.k8s.api.networking.v1.NetworkPolicyIngressRule", client.V1NetworkPolicyIngressRule),
        ("io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta", client.V1ListMeta),
    ],
)
def test_descriptions_are_those_of_the_imported_model(definition, model):
    found = dict(descriptions(definition))
    assert model.__doc__.strip().startswith(found.pop(""))
    assert found == {
        field.serialization_alias or name: field.description
        for name, field in model.model_fields.items()
        if field.description
    }


def test_nearly_every_definition_is_described():
    missing = [name for name in definitions() if not descriptions(name)]
    assert len(missing) < len(definitions()) / 20


def test_query_parameters_are_described():
    assert "by their labels" in parameter_description("labelSelector")
    assert "continue option" in parameter_description("continue")
    assert parameter_description("unknown") is None


WITHOUT_THE_EXTRA = """
import json, sys
sys.modules["kubernetes"] = None
from kube_actors.api.openapi import documents
from kube_actors.api.kinds import BUILTIN
schemas = json.loads(documents.document(BUILTIN, "apps", "v1"))["components"]["schemas"]
print(schemas["io.k8s.api.apps.v1.DeploymentSpec"]["properties"]["replicas"])
"""


@pytest.mark.system
def test_without_the_extra_the_structure_is_served():
    shown = subprocess.check_output(
        [sys.executable, "-c", WITHOUT_THE_EXTRA], text=True, timeout=300
    )
    assert "'type': 'integer'" in shown
    assert "description" not in shown
