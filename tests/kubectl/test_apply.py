"""kubectl applies on the server: conflicts, force, diff, and the way there from its own apply."""

import pytest

from tests.kubectl.conftest import Kubectl

pytestmark = pytest.mark.system("kubectl")

SETTINGS = """
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, labels: {app: web}}
data: {colour: red, size: "1"}
"""
BLUE = SETTINGS.replace("red", "blue")
SERVER_SIDE = ("apply", "--server-side", "-f", "-")


def test_conflicts_are_told_and_forced(kubectl: Kubectl) -> None:
    assert kubectl(*SERVER_SIDE, stdin=SETTINGS) == "configmap/settings serverside-applied\n"
    told = kubectl.fails(*SERVER_SIDE, "--field-manager=other", stdin=BLUE)
    assert 'Apply failed with 1 conflict: conflict with "kubectl": .data.colour' in told
    kubectl(*SERVER_SIDE, "--field-manager=other", "--force-conflicts", stdin=BLUE)
    assert kubectl("get", "cm", "settings", "-o", "jsonpath={.data.colour}") == "blue"
    assert "managedFields" not in kubectl("get", "cm", "settings", "-o", "yaml")


def test_diff_shows_what_an_apply_would_change(kubectl: Kubectl) -> None:
    kubectl(*SERVER_SIDE, stdin=SETTINGS)
    found = kubectl.run("diff", "--server-side", "-f", "-", stdin=BLUE)
    assert (found.returncode, found.stderr) == (1, "")
    assert "-  colour: red\n+  colour: blue\n" in found.stdout


def test_what_was_applied_on_the_client_goes_on_on_the_server(kubectl: Kubectl) -> None:
    kubectl("apply", "-f", "-", stdin=SETTINGS)
    kubectl(*SERVER_SIDE, stdin=BLUE.replace(', size: "1"', ""))
    assert kubectl("get", "cm", "settings", "-o", "jsonpath={.data}") == '{"colour":"blue"}'
    kubectl("apply", "-f", "-", stdin=SETTINGS)
    assert kubectl("get", "cm", "settings", "-o", "jsonpath={.data.colour}") == "red"
