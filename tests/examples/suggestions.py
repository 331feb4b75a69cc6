"""Finds and runs the commands that a page suggests outside the console blocks that are run.

They are in prose, in CI steps, and in the lab's blocks marked ``parse``. Each runs as written
and must pass, unless ``STAND_INS`` replaces it or ``LEFT_OUT`` gives a reason.
"""

import re
import sys
from typing import NamedTuple

import click

from kube_actors.cli import main
from tests.examples.manual import LAB_GUIDES, PAGES, ROOT, Terminal, blocks_in
from tests.support.ports import free_ports

_COMMANDS = set(main.list_commands(click.Context(main)))
_CI_STEP = re.compile(r"^\s*(?:- )?run: (?:[|>]-?\n((?: +.*\n)+)|(.*))", re.MULTILINE)
_FENCED = re.compile(r"^```.*?^```", re.DOTALL | re.MULTILINE)
_PROGRAMS = ("kube-actors", "pytest", "pip", "python")
_NODE = f"{sys.executable} {ROOT}/tests/lab/maelstrom/maelstrom_node.py"
_REQUEST = "kube-actors lab request write 7 --node 1 --peers {}"
_OPERATOR_SEARCH = (
    "kube-actors test --python swallowed_conflict.py --setup setup.yaml --step resize.yaml"
    " --explore"
)
_PEERS = "localhost:7001,localhost:7002"


class StandIn(NamedTuple):
    """The command that runs for a suggestion, its exit code, and a line of its output."""

    command: str
    code: int = 0
    shown: str = ""


STAND_INS = {
    # Placeholders are filled in.
    "kube-actors run -- COMMAND": StandIn("kube-actors run --runtime simulated -- true"),
    "lab step --trace FILE --shrink": StandIn(
        "kube-actors lab step examples/lab/figure_8.py:OneEntryPerAppend --trace figure-8.json"
        " --shrink --print",
        1,
        "violates agreement",
    ),
    "lab step mine.py:Mine --trace FILE": StandIn(
        "echo 'from kube_actors.consensus.protocols.raft import RaftNode as Mine' > mine.py"
        " && kube-actors lab step mine.py:Mine --trace election.yaml --print",
        shown="node/2 leader",
    ),
    "up --protocol P": StandIn("kube-actors up --protocol multi-paxos --runtime simulated"),
    "run --protocol P": StandIn("kube-actors run --protocol multi-paxos --runtime simulated true"),
    "chaos run -f FILE --protocol P": StandIn(
        "kubectl create deployment web --image web --dry-run=client -o yaml > web.yaml"
        " && kube-actors chaos run -f web.yaml --protocol multi-paxos --fault pause --sweep-only",
    ),
    "sim run --protocol P": StandIn("kube-actors sim run --protocol multi-paxos --runs 1"),
    "lab compare cluster-regions --protocol P": StandIn(
        "kube-actors lab compare cluster-regions --protocol multi-paxos --runs 1"
    ),
    # A search or a run in real time is cut short.
    "kube-actors lab maelstrom --workload lin-kv --nodes 3 --duration 30 --seed 1 --report out"
    " ./my-node": StandIn(
        "kube-actors lab maelstrom --workload lin-kv --nodes 1 --duration 2 --seed 1 --report out"
        f" {_NODE}"
    ),
    # A reader waits for the election, too.
    _REQUEST.format(_PEERS): StandIn(f"until {_REQUEST.format(_PEERS)}; do :; done"),
}
_INSTALLS = "`.ci/installed` installs the package, from a git URL and from a wheel"
LEFT_OUT = {
    "pip install git+URL": _INSTALLS,
    "pip install pytest 'kube-actors[operators] @ git+URL'": _INSTALLS,
    "python -m venv .venv && . .venv/bin/activate": _INSTALLS,
    "kube-actors doctor": "it copies an image from the machine's own Docker and Podman",
    "kube-actors run --config cluster.yaml --isolation auto -- sh e2e.sh": (
        "it starts real pods once more; the page runs it without `--isolation auto`"
    ),
    f"{_OPERATOR_SEARCH} --time 5m --report out": (
        "a long search, which the page runs without `--time` and `--report`"
    ),
    "kube-actors master": "only the command's name",
    "pytest --kube-actors": "a flag for the reader's own suite, which pytest.md describes",
}


def _is_name(words: list[str]) -> bool:
    """Check whether words only name a command or a flag, as ``lab run --workload`` does."""
    command, context = main, click.Context(main)
    while words and isinstance(command, click.Group):
        if (found := command.get_command(context, words[0])) is None:
            return False
        command, words = found, words[1:]
    return len(words) < 2 and all(word.startswith("-") for word in words)


def _in_prose(text: str) -> list[str]:
    found = []
    for code in re.findall(r"`([^`\n]+)`", _FENCED.sub("", text)):
        program, *words = code.split() or [""]
        is_short = program in _COMMANDS and (
            words[:1] and (words[0].startswith("--") or _is_name([program, words[0]]))
        )
        if (is_short and not _is_name([program, *words])) or (program in _PROGRAMS and words):
            found.append(code)
    return found


def suggestions(text: str, *, with_parsed: bool = True) -> list[str]:
    """Return a page's suggested commands, except those that its console blocks run."""
    blocks = blocks_in("", text)
    parsed = [block for block in blocks if with_parsed and not block.runs]
    found = [command for block in parsed for command, _ in block.commands]
    found += _in_prose(text)
    for block in blocks:
        for script, line in _CI_STEP.findall(block.text) if block.language == "yaml" else ():
            found += [each.strip() for each in (script or line).splitlines()]
    run = [f"{command} " for block in blocks if block.runs for command, _ in block.commands]
    return [each for each in dict.fromkeys(found) if not _is_among(each, run)]


def _is_among(suggestion: str, run: list[str]) -> bool:
    """Check whether a command is run; for a mere name, with any arguments."""
    program, *words = suggestion.split()
    if program == "kube-actors" and _is_name(words):
        name = " ".join(word for word in (program, *words) if word != "--")
        return any(command.startswith(f"{name} ") for command in run)
    return f"{suggestion} " in run


def suggestions_of(page: str) -> list[str]:
    path = ROOT / page if page == "README.md" else ROOT / "docs" / page
    text = path.read_text(encoding="utf-8") if page in PAGES else ""
    return suggestions(text, with_parsed=page in ("lab.md", *LAB_GUIDES))


def follow_suggestions(terminal: Terminal, suggested: list[str]) -> None:
    """Run suggested commands in the directory in which their page was followed."""
    peers = ",".join(f"localhost:{port}" for port in free_ports(2))
    for suggestion in suggested:
        if suggestion not in LEFT_OUT:
            is_short = suggestion.split()[0] in _COMMANDS
            as_written = StandIn(f"kube-actors {suggestion}" if is_short else suggestion)
            command, code, shown = STAND_INS.get(suggestion, as_written)
            terminal.run(command.replace(_PEERS, peers), [shown], code)
