"""Reads a schedule file of either format for a scenario."""

import re

from kube_actors.faults import Schedule
from kube_actors.selftest.scenario import Scenario
from kube_actors.selftest.schedule import ScheduleError
from kube_actors.serialization import InputError, decode_text

_FAULTS_KEY = re.compile(r"""^(?:[^#\n]*[{,])?[ \t]*["']?faults["']?[ \t]*:""", re.MULTILINE)
"""Only a file of the catalogue has the key ``faults``."""


def parse_schedule(content: str | bytes, scenario: Scenario, seed: int) -> Schedule:
    """Read a schedule file, or the older format of JSON lines. Raises ScheduleError.

    The meaning of such lines depends on the ``scenario``, and on the configuration of its ``seed``.
    """
    try:
        text = decode_text(content)
        if _FAULTS_KEY.search(text):
            return Schedule.parse(text)
    except InputError as error:
        raise ScheduleError(error.line, error.problem) from None
    from kube_actors.selftest.verb_schedules import parse_lines  # It imports every simulation.

    return parse_lines(text, scenario, seed)
