"""The page in a real browser, ``top`` in a real terminal, ``trace``, and what they are told."""

import json
import os
import re
import select
import shutil
import subprocess
import sys
import termios
from pathlib import Path
from typing import Any

import httpx
import pytest
from playwright.sync_api import expect, sync_playwright
from starlette.applications import Starlette
from starlette.routing import Mount

from kube_actors import Cluster
from kube_actors.cluster.faults import SUPPORTED
from tests.cluster.few_controllers import only
from tests.cluster.test_resource_exhaustion import Caller, kubeconfig
from tests.cluster.test_up import Up, ups

__all__ = ["ups"]

PODS = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 3}}}]}
"""
PATIENCE_S = 120


@pytest.fixture
def up(ups: Any, tmp_path: Path) -> Up:
    (tmp_path / "pods.yaml").write_text(PODS)
    return ups("--runtime", "simulated", "--nodes", "2", "--dashboard", "-f", "pods.yaml").ready()


@pytest.mark.system("chromium")
def test_the_page_follows_explains_breaks_and_goes_back(up: Up) -> None:
    expect.set_options(timeout=PATIENCE_S * 1000)
    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(viewport={"width": 375, "height": 700}), []
        page.set_default_timeout(PATIENCE_S * 1000)
        page.on("pageerror", lambda error: errors.append(error.message))
        page.goto(re.findall(r"dashboard: (\S+)", up.log)[0])
        expect(page.locator(".pod.Running.good")).to_have_count(2)
        page.locator(".pod.Pending").first.click()
        expect(page.locator("#chosen")).to_contain_text("Insufficient cpu")
        expect(page.locator("#events")).to_contain_text("FailedScheduling")
        assert page.evaluate("document.documentElement.scrollWidth") <= 375
        page.locator("#slider").fill("1")
        expect(page.locator("#moment")).to_have_text("0 pods at revision 1")
        page.get_by_text("Back to now").click()
        expect(page.locator(".pod.Running.good")).to_have_count(2)
        assert page.locator("#fault option").all_text_contents() == list(SUPPORTED)
        page.locator("#fault").select_option("loss")
        page.get_by_label("probability").fill("0.01")
        for target, outcome in (("<b>", "nothing here is called '<b>'"), ("node/*", "Fault 1 hit")):
            page.get_by_label("targets").fill(target)
            page.get_by_role("button", name="Inject").click()
            expect(page.locator("#outcome")).to_contain_text(outcome)
        page.locator("#fault").select_option("api-status")
        page.get_by_role("button", name="Inject").click()
        expect(page.locator("#faults .fault")).to_contain_text(["probability=0.01", "status-1"])
        page.locator("#faults").get_by_text("Heal").first.click()
        expect(page.locator("#faults .fault")).to_contain_text(["into 0 of 0 matches"])
        expect(page.locator("#faults .fault")).to_have_count(1)
        page.locator("#masters").get_by_text("Kill").last.click()
        expect(page.locator("#health")).to_have_text("DEGRADED")
        page.locator("#masters").get_by_role("button", name="Partition").last.click()
        expect(page.locator("#health")).to_have_text("READ-ONLY")
        page.locator("#heal").click()
        expect(page.locator("#health")).to_have_text("healthy")
        expect(page.locator("#faults")).to_have_text("None active.")
        assert errors == []
    assert up.end() == 0


@pytest.mark.system
def test_top_shows_and_breaks(up: Up) -> None:
    ours, its = os.openpty()
    termios.tcsetwinsize(its, (40, 160))

    def press(keys: str, until: str) -> None:
        os.write(ours, keys.encode())
        shown = b""
        while until.encode() not in shown:
            assert select.select([ours], [], [], PATIENCE_S)[0], shown[-2000:]
            shown += os.read(ours, 1 << 16)

    command = [sys.executable, "-m", "kube_actors", "top", "--kubeconfig", kubeconfig(up.cwd)]
    env = os.environ | {"TERM": "xterm", "COLUMNS": "160", "LINES": "40"}
    with subprocess.Popen(command, stdin=its, stdout=its, stderr=its, env=env) as top:
        try:
            press("", "Insufficient cpu")
            press("\x1b[B\x1b[Bk", "store/3 unreachable")
            press("\x1b[Be", "healthy")
            press("\x1b[B\x1b[Bk", "kill master/3")
            press("h", "healthy")
            press("\x1b[B", "eplicas:")
            press("b", "(the past)")
            press("q", "\x1b[?1049l")
            assert top.wait(PATIENCE_S) == 0
        finally:
            top.kill()
            os.close(ours)
            os.close(its)


@pytest.mark.system
def test_trace_tells_of_one_client(up: Up) -> None:
    assert "records requests" in up.ask("trace").stderr
    up.ask("chaos", "api", "add", "status", "--certificate", "*,O=system:masters")
    caller = Caller(up)
    assert caller.create("b", 1) == 503
    caller.close()
    lines = up.ask("trace", "-o", "json", "--client", "*-admin").stdout.splitlines()
    assert [(each["fault"], each["code"]) for each in map(json.loads, lines)] == [
        ("status", 0),
        ("", 503),
    ]
    assert up.ask("trace", "--client", "another").stdout == ""
    up.ask("chaos", "end", "1")
    up.ask("chaos", "inject", "crash", "scheduler/1")
    faults = re.findall(r"FAULT (\d \w+: \S+)", up.ask("trace").stdout)
    assert faults == ["1 injected: api-status", "1 healed: api-status", "2 injected: crash"]


@pytest.mark.anyio
async def test_its_token_opens_the_page_and_nothing_else(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys.modules["kube_actors.cluster.dashboard.rows"], "_AT_ONCE", 2)
    async with Cluster(
        1, 3, runtime="simulated", listen=None, seed=1, controllers=only()
    ) as cluster:
        site = Starlette(routes=[Mount("/p", cluster.dashboard), Mount("/k", cluster.app)])
        async with httpx.AsyncClient(
            transport=httpx.ASGITransport(site), base_url="http://x"
        ) as http:
            assert [(await http.get(path)).status_code for path in ("/p/", "/p/rows")] == [200, 401]
            http.headers["authorization"] = f"Bearer {cluster.dashboard.token}"
            secret = {"key": "/registry/core/secrets/default/a"}
            paths = ("/p/history", "/p/store/snapshot", "/k/api", "/k/debug/kube-actors/status")
            assert [(await http.post(path, json=secret)).status_code for path in paths] == [
                400,
                404,
                401,
                403,
            ]
            keys, after = [], "/"
            while after:
                answer = (await http.post("/p/rows", json={"after": after})).json()
                keys, after = [*keys, *answer["rows"]], answer["after"]
            assert [key[-1] for key in keys if "/nodes/" in key] == ["1", "2", "3"]


@pytest.mark.system("chromium")
def test_the_actors_page_and_trace_show_a_change_and_a_cut_link(up: Up) -> None:
    expect.set_options(timeout=PATIENCE_S * 1000)
    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(), []
        page.on("pageerror", lambda error: errors.append(error.message))
        page.goto(re.findall(r"dashboard: (\S+)", up.log)[0])
        page.get_by_role("link", name="Actors").click()
        expect(page.locator("#graph")).to_contain_text("mailbox 0")
        caller = Caller(up)
        assert caller.create("fresh", 1) == 201
        caller.close()
        expect(page.locator("#change")).to_contain_text("configmap/fresh in default")
        expect(page.locator(".step.raft").first).to_contain_text("raft.append")
        up.ask("chaos", "inject", "partition", "store/1")
        expect(page.locator(".link.cut").first).to_contain_text("store/1")
        assert errors == []
    lines = up.ask("trace", "--actors", "--client", "apiserver", "-o", "json").stdout.splitlines()
    write = next(each for each in map(json.loads, lines) if "configmap/fresh" in each["summary"])
    assert (write["type"], '"key": "v"' in json.dumps(write["fields"])) == ("store.txn", True)
    assert up.ask("trace", "--actors", "--stop").stdout == ""
