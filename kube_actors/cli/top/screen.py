"""The screen of ``top``: a table of masters and objects, and the selected object's history."""

import asyncio
import difflib
from itertools import pairwise
from typing import Any, ClassVar

import click
import yaml
from rich.text import Text
from textual.app import App, ComposeResult
from textual.binding import BindingType
from textual.containers import VerticalScroll
from textual.widgets import DataTable, Footer, Static

from kube_actors.cli.default_directory import Kubeconfig
from kube_actors.cli.remote import request_json
from kube_actors.cli.status import member_role, render_status
from kube_actors.client.admin_api import ClusterStatus
from kube_actors.serialization import printable

Rows = dict[str, dict[str, Any]]
_LOOK_S, _ROWS_MAX, _EVENTS_MAX, _STRIDE = 1.0, 500, 6, 10
_COLUMNS = ("kind", "name", "state", "node", "why")


class Top(App[None]):
    """The terminal UI for the cluster that a kubeconfig from ``up`` points to."""

    ENABLE_COMMAND_PALETTE = False
    CSS = "DataTable { height: 2fr } VerticalScroll { height: 1fr; border-top: solid $primary }"
    BINDINGS: ClassVar[list[BindingType]] = [
        ("k", "chaos('kill')", "kill"),
        ("p", "chaos('partition')", "partition"),
        ("e", "end", "end fault"),
        ("h", "chaos('heal')", "heal all"),
        ("b", f"travel({-_STRIDE})", "back"),
        ("f", f"travel({_STRIDE})", "forward"),
        ("n", "travel(0)", "now"),
        ("q", "quit", "quit"),
    ]

    def __init__(self, kubeconfig: Kubeconfig) -> None:
        super().__init__()
        self._kubeconfig = kubeconfig
        self._rows: Rows = {}
        self._shown: list[str] = []
        self._revision = self._past = 0
        self._refresh_requested = asyncio.Event()
        self._table: DataTable[Text] = DataTable(cursor_type="row")
        self._head, self._details = Static(markup=False), Static(markup=False)

    def compose(self) -> ComposeResult:
        """Yield the widgets from top to bottom: headline, table, details and key bindings."""
        yield from (self._head, self._table, VerticalScroll(self._details), Footer())

    def on_mount(self) -> None:
        """Start polling."""
        self._table.add_columns(*map(str.upper, _COLUMNS))
        self.run_worker(self._keep_looking())

    def on_key(self) -> None:
        """Refresh at once, because the selection may have changed."""
        self._refresh_requested.set()

    async def action_chaos(self, verb: str) -> None:
        """Kill or partition the selected master or node, or heal all faults."""
        target = self._chosen.replace("/registry/core/nodes/-", "node")
        await self._request_or_notify(
            "chaos", verb=verb, targets=[] if verb == "heal" else [target]
        )

    async def action_end(self) -> None:
        """Heal the selected fault."""
        if self._chosen.startswith("fault/"):
            await self._request_or_notify(
                "chaos/faults", heal=[int(self._chosen.removeprefix("fault/"))]
            )
        else:
            self.notify("Select a row of the kind Fault first.")

    async def _request_or_notify(self, what: str, **body: Any) -> None:
        try:
            await self._ask(what, **body)
        except click.ClickException as error:
            self.notify(printable(error.message), severity="error", markup=False)

    def action_travel(self, revisions: int) -> None:
        """Move the view through the store's history by a number of revisions.

        A negative number goes back in time, and 0 returns to the present.
        """
        self._past = revisions and max((self._past or self._revision) + revisions, 1)

    @property
    def _chosen(self) -> str:
        return "".join(self._shown[self._table.cursor_row :][:1])

    async def _ask(self, what: str, **body: Any) -> dict[str, Any]:
        return await asyncio.to_thread(request_json, self._kubeconfig, what, body)

    async def _keep_looking(self) -> None:
        while True:
            self._refresh_requested.clear()
            try:
                status = ClusterStatus.read(await self._ask("status"))
                await self._fetch()
                self._draw(status)
                self._details.update(
                    "\n".join(map(printable, await self._detail_lines(self._chosen)))
                )
            except click.ClickException as error:
                self._revision = 0
                self._head.update(printable(error.message))
            timer = asyncio.get_running_loop().call_later(_LOOK_S, self._refresh_requested.set)
            await self._refresh_requested.wait()
            timer.cancel()

    async def _fetch(self) -> None:
        if self._past and self._past == self._revision:
            return
        since = 0 if self._past else self._revision
        rows, answer = (
            self._rows if since else {},
            await self._ask("rows", since=since, revision=self._past),
        )
        while answer["after"]:
            rows |= answer["rows"]
            answer = await self._ask("rows", revision=answer["revision"], after=answer["after"])
        self._rows = {key: row for key, row in (rows | answer["rows"]).items() if row}
        self._revision = answer["revision"]

    def _draw(self, status: ClusterStatus) -> None:
        lines = render_status(status)
        moment = f"revision {self._revision}{' (the past)' if self._past else ''}"
        self._head.update(printable(" · ".join((*lines[: lines.index("")], moment))))
        objects = (each for each in self._rows.items() if each[1]["kind"] != "Event")
        first = sorted(
            objects, key=lambda each: (each[1]["kind"] == "Pod", each[1]["well"], each[0])
        )
        shown, chosen = _masters(status) | _faults(status) | dict(first[:_ROWS_MAX]), self._chosen
        self._table.clear()
        for row in shown.values():
            style = "" if row["well"] else "yellow"
            self._table.add_row(*(Text(printable(row.get(name, "")), style) for name in _COLUMNS))
        self._shown = list(shown)
        self._table.move_cursor(row=self._shown.index(chosen) if chosen in shown else 0)

    async def _detail_lines(self, key: str) -> list[str]:
        row = self._rows.get(key)
        events = [
            e
            for e in self._rows.values()
            if e["kind"] == "Event" and (row or e)["name"] == e["name"]
        ]
        events.sort(key=lambda each: -each["revision"])
        lines = [f"{each['state']} {each['name']}: {each['why']}" for each in events[:_EVENTS_MAX]]
        if row and "changes" not in row:
            answer = await self._ask("history", key=key, revision=self._revision)
            row["changes"] = [
                line for pair in pairwise(answer["versions"]) for line in _change(*pair)
            ]
        return [*lines, *(row["changes"] if row else ())]


def _change(after: dict[str, Any], before: dict[str, Any]) -> list[str]:
    texts = [yaml.safe_dump(each).splitlines() for each in (before, after)]
    lines = list(difflib.unified_diff(texts[0], texts[1], n=0))[2:]
    changed = (line for line in lines if line[0] != "@" and "resourceVersion:" not in line)
    return [f"revision {after['metadata']['resourceVersion']}", *changed]


def _faults(status: ClusterStatus) -> Rows:
    return {
        f"fault/{n}": {"kind": "Fault", "name": n, "well": False, "state": "active", "why": text}
        for n, text in status.faults.items()
    }


def _masters(status: ClusterStatus) -> Rows:
    store = status.store
    commit = max(member.commit or 0 for member in store.members.values())
    return {
        f"master/{number}": {
            "kind": "Master",
            "name": f"master/{number}",
            "well": member.answers and not member.read_only,
            "state": member_role(number, member, store),
            "why": (
                f"term {member.term}, lag {commit - (member.commit or 0)}" if member.answers else ""
            ),
        }
        for number, member in store.members.items()
    }
