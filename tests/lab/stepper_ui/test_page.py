"""The stepper's page in a real browser, and its server's checks."""

import runpy
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from playwright.sync_api import Page, expect, sync_playwright

from kube_actors.campaign.report import html
from kube_actors.faults import Schedule
from kube_actors.lab import Effects, Node, Setup, Status, Stepper, explore, load_protocol, replay
from kube_actors.lab.stepper_ui import StepperServer
from tests.lab.randomized.forgetful import Hasty
from tests.support.programs import find_program

TIMEOUT_MS = 120_000
MARKUP = "<img src=x onerror=alert(1)>"
Serve = Callable[[Stepper], StepperServer]


class Markup(Node):
    def on_start(self, out: Effects, records: Any) -> None:
        self.text = MARKUP
        out.send(1, MARKUP)
        out.set_timer(MARKUP, 1)

    def status(self) -> Status:
        return Status(MARKUP, 1, [MARKUP])


class Diverged(Node):
    def status(self) -> Status:
        log = [f"a long entry with the number {self.id if i == 30 else i}" for i in range(100)]
        return Status("", 1, log, 100)


@pytest.fixture
def serve() -> Iterator[Serve]:
    servers: list[StepperServer] = []

    def start(stepper: Stepper) -> StepperServer:
        servers.append(StepperServer(stepper))
        threading.Thread(target=servers[-1].serve_forever, args=(0.01,)).start()
        return servers[-1]

    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.mark.system("chromium")
def test_stepper_page_steps_branches_saves_and_escapes_markup_in_a_browser(
    serve: Serve, tmp_path: Path
) -> None:
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=find_program("chromium"))
        page = browser.new_page(viewport={"width": 375, "height": 900})
        errors = []
        page.set_default_timeout(TIMEOUT_MS)
        page.on("pageerror", lambda error: errors.append(error.message))
        page.goto(serve(Stepper("raft", options={"pre_vote": False})).url)
        elect_and_branch(page)
        save(page, tmp_path)
        partition_and_heal(page, serve)
        open_at_conflict(page, serve)
        show_a_counterexample(page, serve)
        lose_a_record(page, serve)
        page.goto(serve(Stepper(Markup, 1)).url)
        page.locator(".inspect").click()
        for selector in ("#messages", "#logs", ".role", "#inspector", "#diagram"):
            expect(page.locator(selector)).to_contain_text(MARKUP)
        assert page.locator("img").count() == 0
        page.goto(page.url.partition("#")[0] + "#wrong")
        expect(page.locator("#error")).to_contain_text("Open the whole address")
        assert errors == []


def click(page: Page, selector: str, name: str, position: str) -> None:
    page.locator(selector).get_by_role("button", name=name).first.click()
    expect(page.locator("#position")).to_have_text(f"step {position}")


def elect_and_branch(page: Page) -> None:
    click(page, "#node-1", "timeout election", "1 of 1")
    click(page, "#messages", "duplicate", "2 of 2")
    expect(page.locator("#messages .row")).to_have_count(3)
    click(page, "#messages", "drop", "3 of 3")
    click(page, "#messages", "deliver", "4 of 4")
    expect(page.locator("#node-3")).to_contain_text("term 1")
    page.locator("#stabilize").click()
    expect(page.locator("#node-1 .role")).to_have_text("leader")
    expect(page.locator("#logs td.committed")).to_have_count(3)
    assert page.evaluate("document.documentElement.scrollWidth") <= 375
    page.locator("#slider").fill("2")
    expect(page.locator("#node-1 .role")).to_have_text("candidate")
    page.locator("#back").click()
    expect(page.locator("#messages .row")).to_have_count(2)
    click(page, "#node-1", "crash", "2 of 2")
    expect(page.locator("#node-1 .role")).to_have_text("down")
    expect(page.locator("#branches button")).to_have_count(2)
    page.locator("#command input").fill("sync 9")
    page.keyboard.press("Enter")
    expect(page.locator("#error")).to_contain_text("there is no node 9")
    page.locator("#branches button").first.click()
    expect(page.locator("#node-1 .role")).to_have_text("leader")


def partition_and_heal(page: Page, serve: Serve) -> None:
    page.goto(serve(Stepper("raft")).url)
    page.get_by_label("node/2").check()
    click(page, "#network", "Partition", "1 of 1")
    click(page, "#node-1", "timeout election", "2 of 2")
    expect(page.locator("#messages .row").first).to_contain_text("partitioned")
    click(page, "#messages", "deliver", "3 of 3")
    click(page, "#network", "Heal", "4 of 4")
    click(page, "#messages", "drop", "5 of 5")
    for fate, route in (("delivered", "1 → 3"), ("dropped", "1 → 2"), ("in-flight", "3 → 1")):
        expect(page.locator(f"#diagram .{fate}")).to_contain_text(route)
    expect(page.locator("#diagram .partitioned")).to_have_count(3)


def open_at_conflict(page: Page, serve: Serve) -> None:
    def check(shown: Page) -> None:
        cell = shown.locator("#logs .conflict").last
        expect(cell).to_contain_text("the number 2")
        box = cell.bounding_box()
        assert box is not None
        assert 0 <= box["x"] <= 375 - box["width"]

    page.goto(serve(Stepper(Diverged, 2)).url)
    check(page)
    run = replay(load_protocol(Diverged), 0, Schedule(), Setup(2))
    page.goto("about:blank")
    page.set_content(html.render(run.recording, title="", command="", logs=run.logs()))
    check(page)


def lose_a_record(page: Page, serve: Serve) -> None:
    page.goto(serve(Stepper(Hasty, 2, slow_disks=True)).url)
    for number, name in enumerate(("timeout write", "sync", "timeout write", "crash"), 1):
        click(page, "#node-1", name, f"{number} of {number}")
    for selector in (".write.durable", ".write.lost", ".arrow.early", ".loss"):
        expect(page.locator(f"#diagram {selector}")).to_have_count(1)
    expect(page.locator("#losses")).to_contain_text(
        "4. node/1 lost 1 unsynced record: </script><img"
    )
    assert page.locator("img").count() == 0


def save(page: Page, folder: Path) -> None:
    for button in ("#save-trace", "#save-test"):
        with page.expect_download() as download:
            page.locator(button).click()
        download.value.save_as(folder / download.value.suggested_filename)
    assert Stepper.replay(folder / "trace.json").status(1).role == "leader"
    runpy.run_path(str(folder / "test_steps.py"))["test_the_steps_violate_nothing"]()


def show_a_counterexample(page: Page, serve: Serve) -> None:
    counterexample = explore("two-phase-commit/commits-on-majority").counterexample
    page.goto(serve(Stepper.replay(counterexample or "")).url)
    expect(page.locator("#violation")).to_contain_text("Step 7 violates consistent")
    page.keyboard.press("ArrowLeft")
    expect(page.locator("#violation")).to_be_hidden()
    click(page, "#enabled", "learn 2", "7 of 7")
    expect(page.locator("#branches .violated")).to_have_count(1)


def test_stepper_api_requires_the_token_and_rejects_malformed_requests(serve: Serve) -> None:
    stepper = Stepper("abd")
    server = serve(stepper)
    step = {"step": "crash 1", "branch": 0, "depth": 0}
    allowed = {"Authorization": f"Bearer {server.token}"}
    assert server.server_address[0] == "127.0.0.1"
    with httpx.Client(base_url=server.url.partition("#")[0], trust_env=False, timeout=120) as http:
        for path in ("view", "step", "save"):
            assert http.post(path, json=step).status_code == 401
        assert http.get("view").status_code == 404
        assert server.token not in http.get("").text
        for body in (b"{", b"[]", b'{"branch": 0, "depth": 5}', b'{"branch": -1, "depth": 0}'):
            assert http.post("go", content=body, headers=allowed).status_code == 400
        assert stepper.trace.steps == ()
        assert http.post("step", json=step, headers=allowed).json()["nodes"][0]["role"] == "down"
