"""The remedy for a failed start names only options that apply, and that were not given."""

import pytest

from kube_actors.operators import (
    Command,
    JudgedRecord,
    OperatorImage,
    OperatorTest,
    read_deployment,
)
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
def test_advice_for_a_missing_image_omits_options_that_are_already_given_or_do_not_apply(
    log: str, remedy: str
) -> None:
    deployment = read_deployment(manifests(), namespace="ops", no_args=True)
    test = OperatorTest(Command("true"), deployment=deployment)
    test.operator = image = OperatorImage()
    image.is_runtime_dropped = True
    text = describe_start_failure(JudgedRecord(0, log=log), test).partition("remedy: ")[2]
    assert remedy in text
    assert not {"--from", "--interpreter", "--no-args", "--runtime"} & {*text.split()}


def test_start_failure_of_an_operator_without_manifests_advises_the_from_option() -> None:
    assert "--from" in describe_start_failure(JudgedRecord(0), OperatorTest(Command("true")))
