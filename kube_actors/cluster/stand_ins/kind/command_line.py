"""Reads kind's command line, and refuses the commands and flags that have no stand-in."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from kube_actors._base.frozen import frozen
from kube_actors.cluster.stand_ins.go_flags import parse_bool, split_flags
from kube_actors.cluster.stand_ins.server import Refused

COMMANDS: Final = {
    "create cluster": ("", "name config image kubeconfig wait retain"),
    "delete cluster": ("", "name kubeconfig"),
    "delete clusters": ("[NAME...]", "all kubeconfig"),
    "get clusters": ("", ""),
    "get nodes": ("", "name"),
    "get kubeconfig": ("", "name"),
    "export kubeconfig": ("", "name kubeconfig"),
    "export logs": ("[DIRECTORY]", "name"),
    "load docker-image": ("IMAGE...", "name nodes"),
    "load image-archive": ("FILE...", "name nodes"),
    "version": ("", ""),
}
"""The operands and the flags of each command."""
_SHORT: Final = {"n": "name", "q": "quiet", "v": "verbosity", "A": "all", "h": "help"}
_SWITCHES: Final = ("q", "quiet", "A", "all", "h", "help", "retain", "internal", "version")


class Failed(Exception):
    """A command has failed for a reason for which it fails with kind too."""


@frozen
class CommandLine:
    """A key of ``COMMANDS``, "help" or "--version", with its operands and its flags by long name.

    A switch is among the flags only if it is on.
    """

    command: str
    operands: Sequence[str]
    flags: Mapping[str, str]


def read_command_line(arguments: Sequence[str]) -> CommandLine:
    """Parse the arguments that follow ``kind``. Raises Refused."""
    separated = [re.sub(r"^(-[nv])(?=[^=])", r"\1=", each) for each in arguments]
    given, words = split_flags(separated, _SWITCHES)
    flags = {}
    for spelling, values in given.items():
        name, value = _SHORT.get(spelling, spelling), values[-1]
        if name not in _SWITCHES or parse_bool(f"--{name}", value):
            flags[name] = value
    if "version" in flags and not words:
        return CommandLine("--version", (), flags)
    if "help" in flags or words[:1] in ([], ["help"]):
        return CommandLine("help", (), flags)
    command, operands = " ".join(words[:2]), words[2:]
    if command not in COMMANDS:
        raise Refused(f"`kind {command}` is not supported; use one of: {', '.join(COMMANDS)}")
    usage, known = COMMANDS[command]
    for name, value in flags.items():
        if name not in (*known.split(), "quiet", "verbosity"):
            raise Refused(f"`kind {command}` does not support --{name}: omit it")
        is_implied = value == "true" and not any(each.endswith(value) for each in arguments)
        if is_implied and name not in _SWITCHES:
            raise Refused(f"--{name} needs a value")
    if not operands and usage[:1].isalpha():
        raise Refused(f"`kind {command}` needs an argument: {usage}")
    if "..." not in usage and (extra := operands[bool(usage) :]):
        raise Refused(f"`kind {command}` does not take the argument {extra[0]!r}: omit it")
    return CommandLine(command, operands, flags)
