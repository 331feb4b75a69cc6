"""The real kubectl with a custom kind: it finds, explains, applies, prints and waits for it."""

from pathlib import Path

import pytest

from kube_actors.actor import Address, Child
from kube_actors.controllers import ControllersConfig, run_controllers
from tests.apiserver.custom.kinds import CONTROLLERS
from tests.apiserver.test_kubectl import site

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system("kubectl")]

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: crontabs.stable.example.com}
spec:
  group: stable.example.com
  scope: Namespaced
  names: {plural: crontabs, kind: CronTab, shortNames: [ct], categories: [all]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources:
      status: {}
      scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
    additionalPrinterColumns:
    - {name: Spec, type: string, jsonPath: .spec.cronSpec}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        type: object
        description: Runs things at times.
        properties:
          spec:
            type: object
            properties:
              cronSpec: {type: string, description: When to run.}
              replicas: {type: integer, minimum: 1, default: 1}
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
"""
CRONTAB = """
apiVersion: stable.example.com/v1
kind: CronTab
metadata: {name: nightly}
spec: {cronSpec: "0 3 * * *"%s}
"""


async def test_kubectl_takes_a_custom_kind_for_one_of_its_own(tmp_path: Path) -> None:
    async with site(tmp_path) as s:
        config = ControllersConfig(master=1, apiservers=(Address("apiserver/1"),), only=CONTROLLERS)

        async def run(actor: object) -> None:
            await run_controllers(actor, config)  # type: ignore[arg-type]

        s.world.supervisor.start(Child("controllers/1", run))
        kubectl = s.kubectl
        assert "created" in await kubectl("apply", "-f", "-", stdin=DEFINITION)
        waited = await kubectl(
            "wait", "--for=condition=Established", "crd/crontabs.stable.example.com"
        )
        assert "condition met" in waited
        assert "created" in await kubectl("apply", "-f", "-", stdin=CRONTAB % "")
        assert "unchanged" in await kubectl("apply", "-f", "-", stdin=CRONTAB % "")
        said = await s.fails("apply", "-f", "-", stdin=CRONTAB % ", replicas: 0")
        assert "spec.replicas: Invalid value: 0" in said
        said = await s.fails("apply", "-f", "-", stdin=CRONTAB % ", odd: 0")
        assert 'unknown field "spec.odd"' in said
        shown = (await kubectl("get", "ct")).split()
        assert shown[:8] == ["NAME", "SPEC", "AGE", "nightly", "0", "3", "*", "*"]
        assert "crontab.stable.example.com/nightly" in await kubectl("get", "all", "-o", "name")
        explained = await kubectl("explain", "ct.spec")
        assert "When to run." in explained
        assert "cronSpec\t<string>" in explained
        older = await kubectl("explain", "ct.spec", "--output=plaintext-openapiv2")
        assert "When to run." in older
        older = await kubectl("explain", "pod.spec", "--output=plaintext-openapiv2")
        assert "description of a pod" in older
        assert "scaled" in await kubectl("scale", "ct/nightly", "--replicas=3")
        jsonpath = "-o=jsonpath={.spec.replicas}"
        assert await kubectl("get", "ct/nightly", jsonpath) == "3"
        assert "deleted" in await kubectl("delete", "crd", "crontabs.stable.example.com")
        # kubectl remembers for minutes what there was.
        assert "could not find the requested resource" in await s.fails("get", "ct")
