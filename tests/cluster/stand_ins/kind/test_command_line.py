"""Which of kind's command lines are read, and how the others are refused."""

import pytest

from kube_actors.cluster.stand_ins.kind.command_line import CommandLine, read_command_line
from kube_actors.cluster.stand_ins.server import Refused


@pytest.mark.parametrize(
    ("text", "command", "operands", "flags"),
    [
        ("-q create cluster -n a", "create cluster", [], {"quiet": "true", "name": "a"}),
        ("create cluster -v3 --quiet=false", "create cluster", [], {"verbosity": "3"}),
        ("create --retain cluster", "create cluster", [], {"retain": "true"}),
        ("load docker-image x --name a y", "load docker-image", ["x", "y"], {"name": "a"}),
        ("export logs out --name=true", "export logs", ["out"], {"name": "true"}),
        ("build node-image -h", "help", (), {"help": "true"}),
        ("--version", "--version", (), {"version": "true"}),
    ],
)
def test_flags_are_read_in_any_position_and_spelling(text, command, operands, flags):
    assert read_command_line(text.split()) == CommandLine(command, operands, flags)


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("build node-image", "`kind build node-image` is not supported"),
        ("get nodes --all-clusters", "does not support --all-clusters"),
        ("get kubeconfig --internal", "does not support --internal"),
        ("create cluster --name", "--name needs a value"),
        ("delete cluster mine", "does not take the argument 'mine'"),
        ("export logs one two", "does not take the argument 'two'"),
        ("load docker-image", "needs an argument: IMAGE"),
    ],
)
def test_an_unsupported_command_line_is_refused_by_name(text, named):
    with pytest.raises(Refused, match=named):
        read_command_line(text.split())
