"""One real `kube-actors up` for every client here; each test has a namespace of its own."""

import itertools
from collections.abc import Iterator

import pytest

from tests.kubectl.conftest import Kubectl, Up

_NUMBERS = itertools.count(1)


@pytest.fixture(scope="package")
def up(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Up]:
    running = Up(tmp_path_factory.mktemp("up"), "--masters=1", "--nodes=1")
    yield running
    code = running.stop()
    assert code == 0, running.errors()


@pytest.fixture
def kubectl(up: Up, request: pytest.FixtureRequest) -> Kubectl:
    """kubectl in the test's own namespace, which is named after its file."""
    file = request.path.stem.removeprefix("test_").replace("_", "-")
    namespace = f"{file}-{next(_NUMBERS)}"
    Kubectl(up.kubeconfig)("create", "namespace", namespace)
    return Kubectl(up.kubeconfig, namespace)


WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.clients.example.com}
spec:
  group: clients.example.com
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              color: {type: string, default: grey}
              size: {type: integer}
          status:
            type: object
            properties:
              ready: {type: boolean}
"""


@pytest.fixture(scope="package")
def widgets(up: Up) -> None:
    """A custom kind, Widget in clients.example.com/v1: ``color`` is grey unless given."""
    kubectl = Kubectl(up.kubeconfig)
    kubectl("apply", "-f-", stdin=WIDGETS)
    kubectl("wait", "--for=condition=Established", "crd/widgets.clients.example.com")
