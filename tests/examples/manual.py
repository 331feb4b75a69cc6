"""Reads the code blocks of the manual, and runs its commands. CONTRIBUTING.md has the notation."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import anyio

from tests.docs.markdown import GENERATED
from tests.support.polling import until
from tests.support.programs import SEARCH_PATH

ROOT = Path(__file__).parents[2]
TIMEOUT_S = 500
TUTORIALS = (
    "README.md",
    "quickstart.md",
    "replace-kind.md",
    "chaos-run.md",
    "operators.md",
    "write-a-controller.md",
    "lab.md",
)
"""The pages that ``tutorials.py`` runs from the wheel; ``test_recipes.py`` runs the others."""
LAB_GUIDES = (
    "lab-step.md",
    "lab-explore.md",
    "lab-workloads.md",
    "store-protocol.md",
    "replicated.md",
    "maelstrom.md",
)
PAGES = (*TUTORIALS, *LAB_GUIDES)
"""The pages whose suggested and printed commands are run too."""
PATH = (str(Path(sys.executable).parent), *SEARCH_PATH)
_BLOCK = re.compile(r"^(?:<!-- test: ([^\n]*) -->\n)?```(\w+)\n(.*?)^```", re.DOTALL | re.MULTILINE)
_NOTE = re.compile(r"|exit \d+|parse; .+")
_SERVER = re.compile(r"kube-actors (up|master|node|store serve|lab serve|lab step(?!.* --print))\b")
_READY = re.compile(r"export KUBECONFIG|is Ready|etcdctl|stepper: http| listens on ")
_PRINTED = re.compile(r"^\s*\w[\w ,]*:\s+(kube-actors .*)", re.MULTILINE)
_LIVENESS_TRACES = ("announce.py:Announce --trace",)
"""The stepper shows these traces' steps, but does not check an ``eventually`` property."""


class Block(NamedTuple):
    """A fenced code block, and the ``test:`` comment before it."""

    page: str
    note: str
    language: str
    text: str

    @property
    def runs(self) -> bool:
        """False if the block is only parsed."""
        return not self.note.startswith("parse")

    @property
    def file(self) -> str | None:
        """The file name in its first line, if any."""
        found = re.match(r"[#;] (\w+\.\w+|Dockerfile)\n", self.text)
        return found[1] if found else None

    @property
    def commands(self) -> list[tuple[str, list[str]]]:
        """Each command without its comment, and the lines of output that are shown."""
        if self.language != "console":
            return []
        found = []
        for part in re.split(r"^\$ ", self.text.replace("\\\n", ""), flags=re.MULTILINE)[1:]:
            command, *output = part.splitlines()
            found.append((re.sub(r"\s+# .*", "", command), output))
        return found


def blocks_in(page: str, text: str) -> list[Block]:
    return [Block(page, *found) for found in _BLOCK.findall(text)]


def read_blocks() -> list[Block]:
    """Return the code blocks of the README and of all pages that are not generated."""
    pages = (*ROOT.glob("docs/*.md"), *ROOT.glob("docs/internals/*.md"))
    blocks = [
        block
        for page in (ROOT / "README.md", *sorted(pages))
        if GENERATED not in (text := page.read_text(encoding="utf-8"))
        for block in blocks_in(page.relative_to(ROOT).as_posix().removeprefix("docs/"), text)
    ]
    assert [each for each in blocks if not _NOTE.fullmatch(each.note)] == []
    return blocks


def shows(output: str, line: str) -> bool:
    """Return whether the output contains the line; ``…`` matches anything."""
    return bool(re.search(".*".join(map(re.escape, line.strip().split("…"))), output))


def printed_commands(output: str) -> list[str]:
    """Return the commands that a finding tells its reader to run; each repeats the finding.

    Those of ``chaos run`` are whole campaigns, which ``tests/cli/test_next_commands.py`` runs.
    Of the two operators' replays, the slower, under Kopf, is left out.
    """
    found = []
    for command in _PRINTED.findall(output):
        if command.startswith("kube-actors lab step"):
            found.append(f"{command} --print")
        elif command.startswith("kube-actors lab run"):
            found.append(f"{command} --shrink-time=0")
        elif command.startswith("kube-actors test") and "kopf" not in command:
            found.append(command)
    return list(dict.fromkeys(found))


class Terminal:
    """A shell in a directory that has only the files which ``blocks`` show."""

    def __init__(
        self, directory: Path, blocks: list[Block], kubeconfig: Path, path: Sequence[str]
    ) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        for block in blocks:
            if block.file:
                (directory / block.file).write_text(block.text, encoding="utf-8")
        self._directory = directory
        self._env = {**os.environ, "PATH": os.pathsep.join(path), "KUBECONFIG": str(kubeconfig)}
        self._env |= {"KUBECACHEDIR": str(directory / "cache"), "PYTHONUNBUFFERED": "1"}
        self._state = ""
        self._prefix: list[str] = []
        self._starting: list[tuple[subprocess.Popen[bytes], Path]] = []
        self._jobs: list[subprocess.Popen[bytes]] = []
        self._servers = ExitStack()
        self._logs = 0
        self._output = ""

    def close(self) -> None:
        """Stop the servers that were started."""
        self._servers.close()

    def follow(self, block: Block) -> None:
        """Run a block's commands and those that they print; check exit codes and shown output."""
        code = re.fullmatch(r"exit (\d+)", block.note)
        for number, (command, shown) in enumerate(block.commands, 1):
            last = number == len(block.commands)
            self.run(command, shown, int(code[1]) if code and last else 0)
            output = self._output
            for printed in printed_commands(output) if block.page in PAGES else ():
                if f"keep this search in CI:\n  {printed}" in output:
                    self.run(printed, ["verdict: the operator has survived"])
                elif any(trace in printed for trace in _LIVENESS_TRACES):
                    self.run(printed, ["1. "])
                else:
                    self.run(printed, ["violat"] if " lab " in printed else [], 1)

    def run(self, command: str, shown: list[str], code: int = 0) -> None:
        """Run one command. A server is left running, and is ready before the next command."""
        self._output = ""
        if re.match(r"cd |export |\w+=\"", command):
            self._state += f"{command}\n"
        elif re.fullmatch(r"(kill|wait)( %\d+)+", command):
            for number in re.findall(r"\d+", command):
                job = self._jobs[int(number) - 1]
                if command.startswith("kill"):
                    job.terminate()
                else:
                    assert job.wait(TIMEOUT_S) == 0
        elif _SERVER.match(command):
            if command.startswith("kube-actors up") and " --listen " not in command:
                command += " --listen 127.0.0.1:0"  # The default port may be taken.
            self._logs += 1
            log = self._directory / f"server-{self._logs}.log"
            process = self._servers.enter_context(self._serving(command.removesuffix("&"), log))
            self._starting.append((process, log))
            if command.endswith("&"):
                self._jobs.append(process)
            else:
                self._await_servers()
                assert [line for line in shown if not shows(log.read_text(), line)] == []
        else:
            self._await_servers()
            done = subprocess.run(
                [*self._prefix, "bash", "-ec", self._state + command],
                cwd=self._directory,
                env=self._env,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=TIMEOUT_S,
                check=False,
            )
            output = self._output = f"{done.stdout}{done.stderr}"
            missing = [line for line in shown if not shows(output, line)]
            assert (done.returncode, missing) == (code, []), f"$ {command}\n{output}"

    @contextmanager
    def _serving(self, command: str, log: Path) -> Iterator[subprocess.Popen[bytes]]:
        argv = [*self._prefix, "bash", "-ec", f"{self._state}exec {command}"]
        with (
            log.open("wb") as out,
            subprocess.Popen(argv, cwd=self._directory, env=self._env, stdout=out, stderr=out) as p,
        ):
            try:
                yield p
            finally:
                p.terminate()

    def _await_servers(self) -> None:
        async def wait(process: subprocess.Popen[bytes], log: Path) -> None:
            def settled() -> object:
                return process.poll() is not None or _READY.search(log.read_text(errors="replace"))

            await until(settled, timeout_s=TIMEOUT_S)

        while self._starting:
            process, log = self._starting.pop()
            anyio.run(wait, process, log)
            assert process.poll() is None, log.read_text()
