"""No command that a tutorial suggests escapes the tests."""

import os
from contextlib import closing
from pathlib import Path

import pytest

from tests.examples.manual import PAGES, PATH, Block, Terminal, printed_commands, read_blocks
from tests.examples.suggestions import (
    LEFT_OUT,
    STAND_INS,
    follow_suggestions,
    suggestions,
    suggestions_of,
)

PAGE = """\
Try `kube-actors sim mutants`, `lab run abd --runs 1` or `up --protocol P`.
`lab run`, `lab run --workload`, `kube-actors lab step` and `run NODE` are only names.

```console
$ kube-actors lab step raft
```

<!-- test: parse; a reason -->
```console
$ kube-actors lab serve raft
```

```yaml
- run: kube-actors lab step raft
- name: search
  run: |
    kube-actors lab run raft
```
"""


def test_commands_are_found_in_prose_ci_steps_and_blocks_that_do_not_run() -> None:
    assert suggestions(PAGE) == [
        "kube-actors lab serve raft",
        "kube-actors sim mutants",
        "lab run abd --runs 1",
        "up --protocol P",
        "kube-actors lab run raft",
    ]


def test_every_exception_is_still_suggested() -> None:
    suggested = {each for page in PAGES for each in suggestions_of(page)}
    assert {*STAND_INS, *LEFT_OUT} - suggested == set()


def test_every_command_in_shown_output_is_of_a_kind_that_is_run() -> None:
    blocks = [block for block in read_blocks() if block.page in PAGES and block.runs]
    outputs = ("\n".join(lines) for block in blocks for _, lines in block.commands)
    # A command may stand on the line below its purpose.
    shown = [line for output in outputs for line in output.replace(":\n ", ":").splitlines()]
    offers = [line for line in shown if "kube-actors " in line and "chaos run" not in line]
    assert offers
    assert [line for line in offers if not printed_commands(line)] == []


@pytest.mark.system
def test_a_suggested_or_printed_command_that_does_not_work_fails(tmp_path: Path) -> None:
    offer = "$ echo To step through it: kube-actors lab step --trace missing.json\n"
    with closing(Terminal(tmp_path, [], Path(os.devnull), PATH)) as terminal:
        with pytest.raises(AssertionError, match="unknown protocol 'P'"):
            follow_suggestions(terminal, suggestions("Try `lab run P`."))
        with pytest.raises(AssertionError, match=r"missing\.json --print"):
            terminal.follow(Block("lab.md", "", "console", offer))
