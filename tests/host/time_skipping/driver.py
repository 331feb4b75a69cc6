"""Runs a script on skipped time in a process of its own, so that pytest keeps real time."""

import json
import subprocess
import sys
from textwrap import dedent, indent

import pytest

from kube_actors.host import skipping_obstacle
from kube_actors.host.time_skipping import Status

FRAME = """
import json, os, signal, socket, subprocess, sys, threading, time
from kube_actors.host import time_skipping
{}
with time_skipping.skipped_time(sys.exit):
{}
    print(json.dumps(time_skipping.skipping_status()))
"""


def command(script, before=""):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    return [sys.executable, "-uc", FRAME.format(dedent(before), indent(dedent(script), "    "))]


def skipped(script, before="", prefix=()):
    """Return the lines that a script printed, and the status at its end."""
    words = [*prefix, *command(script, before)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=200, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    *lines, status = done.stdout.splitlines()
    return lines, Status(*json.loads(status))
