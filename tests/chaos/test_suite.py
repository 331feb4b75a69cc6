"""``chaos run --suite``: the user's tests must pass again after the faults."""

import json
import shlex
import sys

import pytest

from tests.chaos.test_upgrades import run_command
from tests.chaos.test_verdict import app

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


def run_suite(directory, selection, broken_s):
    server = {"image": "python", "command": ["python", "-Sc", SERVER, str(broken_s)]}
    server["volumeMounts"] = [{"name": "state", "mountPath": "/state"}]
    objects = app("web", container=server, pod={"volumes": [{"name": "state", "emptyDir": {}}]})
    (directory / "web.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    (directory / "test_smoke.py").write_text(TESTS)
    pytest_words = f"PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 {shlex.quote(sys.executable)} -m pytest"
    suite = f"{pytest_words} -k {shlex.quote(selection)}"
    options = "-f", "web.yaml", "--suite", suite, "--fault", "container-exit", "--sweep-only"
    return run_command(directory, *options)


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
    code, output = run_suite(tmp_path, "login or never or once", 9999)
    assert (code, "of test test_smoke.py::test_login" in output) == (1, True), output
    assert "`test_smoke.py::test_never` is left out: before any fault it fails at" in output
    assert "`test_smoke.py::test_once` is left out: at its second run" in output


@pytest.mark.system
@pytest.mark.parametrize("selection", ["never", "skipped"])
def test_a_suite_without_a_passing_test_is_an_error(tmp_path, selection):
    code, output = run_suite(tmp_path, selection, 0)
    assert (code, "no test keeps passing before any fault" in output) == (2, True), output
