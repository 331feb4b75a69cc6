"""What ends a server becomes one error line."""

import click
import pytest

from kube_actors.cli.errors import server_errors
from kube_actors.serialization import OutputError


def test_a_group_of_expected_errors_becomes_one():
    errors = [OSError("closed"), ExceptionGroup("", [OutputError(1, "locked", "c")])]
    with pytest.raises(click.ClickException, match="write c: locked"), server_errors(hint=""):
        raise ExceptionGroup("", errors)
