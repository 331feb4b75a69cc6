"""The remedy for a failed start names only options that apply, and that were not given."""

import pytest

from kube_actors.operators import Command, OperatorImage, OperatorTest, Record, read_deployment
from kube_actors.operators.report import describe_start_failure
from tests.operators.widgets import manifests


@pytest.mark.parametrize(
    ("log", "remedy"),
    [
        ("panic", "--env"),
        ("open /x: read-only file system", "writable volume"),
        ("No module named 'kopf'", "install the operator's dependencies"),
        ("SyntaxError", "Python version"),
        ("unknown flag", "after --"),
        ("SHOP_URL must be set", "--env"),
        ("address already in use", "port"),
        ("no such file or directory", "--copy"),
        ("dial tcp", "--save-stand-ins"),
    ],
)
def test_a_remedy_for_an_image_names_no_option_that_is_given_or_invalid(
    log: str, remedy: str
) -> None:
    deployment = read_deployment(manifests(), namespace="ops", no_args=True)
    test = OperatorTest(Command("true"), deployment=deployment)
    test.operator = image = OperatorImage()
    image.is_runtime_dropped = True
    text = describe_start_failure(Record(0, log=log), test).partition("remedy: ")[2]
    assert remedy in text
    assert not {"--from", "--interpreter", "--no-args", "--runtime"} & {*text.split()}


def test_a_command_without_manifests_is_told_to_give_them() -> None:
    assert "--from" in describe_start_failure(Record(0), OperatorTest(Command("true")))
