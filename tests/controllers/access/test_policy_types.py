"""The status of a ValidatingAdmissionPolicy says what its expressions get wrong."""

from typing import Any

from kube_actors.controllers.access.policy_types import POLICY_TYPES
from tests.controllers.world import World


def policy(*expressions: str, **spec: Any) -> dict[str, Any]:
    rule = {
        "apiGroups": ["apps"],
        "apiVersions": ["v1"],
        "operations": ["CREATE"],
        "resources": ["deployments", "replicasets"],
    }
    spec["matchConstraints"] = {"resourceRules": [rule]}
    spec["validations"] = [{"expression": each} for each in expressions]
    return {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicy",
        "metadata": {"name": "p", "generation": 1},
        "spec": spec,
    }


def status(*expressions: str, **spec: Any) -> dict[str, Any]:
    world = World(policy(*expressions, **spec))
    world.settle(POLICY_TYPES)
    found: dict[str, Any] = world.get("ValidatingAdmissionPolicy", "p", "")["status"]
    assert found["observedGeneration"] == 1
    return found


def test_what_only_one_kind_lacks_is_told_of_that_kind():
    variables = [{"name": "replicas", "expression": "object.spec.replicas"}]
    found = status("variables.replicas > 1", "has(object.spec.strategy)", variables=variables)
    (warning,) = found["typeChecking"]["expressionWarnings"]
    assert warning["fieldRef"] == "spec.validations[1].expression"
    assert warning["warning"].startswith("apps/v1, Kind=ReplicaSet: ERROR: <input>:1:")
    assert "Deployment" not in warning["warning"]


def test_a_policy_in_order_is_told_nothing():
    found = status("object.spec.template.spec.containers.all(c, c.image.startsWith('web:'))")
    assert not found["typeChecking"].get("expressionWarnings")
