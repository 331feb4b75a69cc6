"""Runs a user's test suite in a process of its own, with only the plugins that it names."""

import os
import subprocess
import sys
import textwrap

from kube_actors.cluster.kind_replacement import ALLOW_OWN_CLUSTERS


def run_suite(directory, files, *arguments, prefix=(), command=(), plugin=True, **variables):
    """Write ``files``, run pytest on them, and return its output. ``command`` starts pytest."""
    command = command or (*prefix, sys.executable, "-m", "pytest")
    for name, text in files.items():
        (directory / name).write_text(textwrap.dedent(text))
    inherited = {k: v for k, v in os.environ.items() if not k.startswith(("PYTEST_", "KUBE"))}
    inherited[ALLOW_OWN_CLUSTERS] = "1"
    done = subprocess.run(
        [*command, "-q", *("-p", "kube_actors") * plugin, *arguments],
        cwd=directory,
        env={**inherited, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.stderr + done.stdout


def outcome(output):
    """Return the counts in pytest's last line, such as "1 failed, 2 passed"."""
    return output.strip().splitlines()[-1].rpartition(" in ")[0].lstrip("= ")
