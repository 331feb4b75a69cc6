"""A library is imported ahead of an operator only if the operator cannot affect that."""

import pytest

from kube_actors.simulation.processes import parse_invocation
from kube_actors.simulation.processes.leading_imports import leading_imports


@pytest.mark.parametrize("command", ["main.py", "-m main"])
@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("'Text.'; import os, kopf; from kr8s.objects import Pod", ["kopf", "kr8s.objects"]),
        ("import os, yaml; os.environ['KUBECONFIG'] = 'a'; import kopf", ["yaml"]),
        ("import dotenv, kopf", []),
        ("from . import settings; import kopf", []),
        ("import requests, kopf", ["httpx"]),
        ("import main", []),
        ("import kopf; (", []),
    ],
)
def test_the_scan_of_leading_imports_stops_at_the_first_statement_that_may_run_other_code(
    command, source, expected, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "main.py").write_text(source)
    (tmp_path / "requests.py").write_text("import httpx; configure()")
    assert leading_imports(parse_invocation(command)) == expected
