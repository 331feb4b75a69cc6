"""The convergence check requires that deleting a namespace deletes its objects."""

from typing import Any

import pytest
from attrs import evolve

from kube_actors._base.invariants import Violations
from kube_actors.controllers import registry
from kube_actors.controllers.loop import Update
from kube_actors.controllers.namespaces import deletion as namespace
from kube_actors.selftest.cluster import ClusterSimulation, Part, SimulationPlan
from kube_actors.selftest.cluster.faults import Shape

SHAPE = Shape(masters=1, nodes=1, faults_s=2.0, verbs=("pause",))


async def _create_and_delete_namespace(simulation: ClusterSimulation) -> None:
    async with simulation.client("client/space") as client:
        meta = {"name": "content", "namespace": "space"}
        await client.create(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "space"}}
        )
        await client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta})
        await client.delete("namespaces", "space")


def _run(part: Part) -> Violations:
    plan = SimulationPlan(shape=SHAPE, users=0, registers=False, settle_s=10.0, setup=(part,))
    simulation = ClusterSimulation(0, plan=plan)
    simulation.run()
    return simulation.violations


@pytest.mark.system
def test_object_that_outlives_its_namespace_is_a_violation(monkeypatch: pytest.MonkeyPatch) -> None:
    assert _run(_create_and_delete_namespace).first == {}

    def finalize_at_once(state: Any, context: Any) -> Any:
        return (Update(namespace._finalized(state), "finalize"),)

    buggy_controller = evolve(registry.NAMESPACE, reconcile=finalize_at_once)
    monkeypatch.setattr(registry, "NAMESPACE", buggy_controller)
    violations = _run(_create_and_delete_namespace).first
    assert "is left of a namespace that is gone" in violations["controllers-converge"].text
