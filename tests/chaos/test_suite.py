"""``chaos run --suite``: the user's tests must pass again after the faults."""

import json
import shlex
import sys
from contextlib import nullcontext
from itertools import chain, cycle

import anyio
import pytest

from kube_actors.campaign import finding_id
from kube_actors.campaign.suite import Failure, Outcome, TestCase
from kube_actors.chaos.run.health import RunStopped
from kube_actors.chaos.run.suite import Suite, _missing_pass
from tests.chaos.test_upgrades import run_command
from tests.chaos.test_verdict import app
from tests.support.quick_pytest import QUICK_PYTEST

SERVER = """
import http.server as h, os, sys, time
works_at = time.time() + float(sys.argv[1]) * os.path.exists("/state/started")
open("/state/started", "w").close()
class Page(h.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if self.path == "/login" and time.time() < works_at else 200)
        self.end_headers()
h.HTTPServer(("", 80), Page).serve_forever(3600)
"""
TESTS = """
import pathlib, subprocess, urllib.request, pytest

def get(path):
    words = "kubectl get service web -o jsonpath={.spec.clusterIP}".split()
    address = subprocess.check_output(words, text=True)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}{path}")

def test_home(): get("/")
def test_login(): get("/login")
def test_never(): assert "<b>" == "broken"
def test_once(): pathlib.Path("user").touch(exist_ok=False)
def test_skipped(): pytest.skip()
def test_optional():
    try: get("/login")
    except OSError: pytest.skip()
"""


def write_app(path, broken_s):
    server = {"image": "python", "command": ["python", "-Sc", SERVER, str(broken_s)]}
    server["volumeMounts"] = [{"name": "state", "mountPath": "/state"}]
    objects = app("web", container=server, pod={"volumes": [{"name": "state", "emptyDir": {}}]})
    path.write_text("\n---\n".join(map(json.dumps, objects)))


def run_suite(directory, selection, broken_s, *more):
    write_app(directory / "web.yaml", broken_s)
    (directory / "test_smoke.py").write_text(TESTS)
    variables = " ".join(f"{name}={shlex.quote(value)}" for name, value in QUICK_PYTEST.items())
    suite = f"{variables} {shlex.join([sys.executable, '-m', 'pytest', '-k', selection])}"
    options = (
        "-f",
        "web.yaml",
        "-n",
        "shop",
        "--suite",
        suite,
        "--fault",
        "container-exit",
        "--sweep-only",
    )
    return run_command(directory, *options, *more)


@pytest.mark.system("kubectl")
@pytest.mark.parametrize(
    ("name", "broken_s", "code"), [("login", 9999, 1), ("optional", 9999, 1), ("login", 90, 0)]
)
def test_a_test_that_keeps_failing_fails_the_recovery(tmp_path, name, broken_s, code):
    found, output = run_suite(tmp_path, f"home or {name}", broken_s)
    assert found == code, output
    assert (f"FAILED recovery of test test_smoke.py::test_{name}" in output) == bool(code), output


@pytest.mark.system("kubectl")
def test_tests_that_cannot_pass_twice_are_left_out_and_the_others_still_count(tmp_path):
    (tmp_path / "accepted").write_text(finding_id("suite", "test test_smoke.py::test_never", ""))
    code, output = run_suite(tmp_path, "login or never or once", 9999, "--accepted=accepted")
    assert (code, "of test test_smoke.py::test_login" in output) == (1, True), output
    assert "accepted: suite of test test_smoke.py::test_never: it fails at test_smoke.py:" in output
    assert "not tested: the test `test_smoke.py::test_once`, which fails at its second" in output


@pytest.mark.system
@pytest.mark.parametrize("selection", ["never", "skipped"])
def test_a_suite_without_a_passing_test_is_an_error(tmp_path, selection):
    code, output = run_suite(tmp_path, selection, 0)
    assert (code, "no test keeps passing before any fault" in output) == (2, True), output


@pytest.mark.parametrize(
    ("now", "missing"),
    [({"a.py::t[new]": True}, ""), ({"a.py::t[old]": False}, "a.py::t[old]"), ({}, "a.py::t[old]")],
)
def test_a_test_that_is_no_longer_collected_has_not_passed(now, missing):
    assert _missing_pass({"a.py::t[old]": True, "a.py::never": False}, now) == missing


class ScriptedSuite(Suite):
    """A command whose runs pass at a "+" and fail at a "-"; the ``later`` results repeat."""

    def __init__(self, first, later):
        super().__init__(None, [TestCase("smoke", "command", (), "")], "")
        self._results = chain(first, cycle(later))

    async def _run(self, test, limit_s):
        await anyio.sleep(1)
        return Outcome(0, 1) if next(self._results) == "+" else Outcome(1, 1, Failure("no", 1))


@pytest.mark.anyio
@pytest.mark.virtual_time
async def test_a_test_that_passes_only_now_and_then_has_not_recovered():
    lucky, late = ScriptedSuite("++", "--+++"), ScriptedSuite("++--", "+")
    assert await lucky.choose_tests() == await late.choose_tests() == []
    await late.await_passes(60, is_upgraded=False)
    with pytest.raises(RunStopped):
        await lucky.await_passes(60, is_upgraded=False)


@pytest.mark.anyio
@pytest.mark.parametrize("failing_on_new", [(), ("smoke",)])
async def test_a_test_of_the_new_version_must_pass_after_the_upgrade_only(
    failing_on_new, monkeypatch
):
    monkeypatch.setattr(anyio, "sleep", lambda _: anyio.lowlevel.checkpoint())
    suite = ScriptedSuite("", "-")
    await suite.choose_tests(failing_on_new)
    await suite.await_passes(0, is_upgraded=False)
    with nullcontext() if failing_on_new else pytest.raises(RunStopped):
        await suite.await_passes(0, is_upgraded=True)
