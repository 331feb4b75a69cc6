"""Runs commands in a network with only loopback, as root or as an ordinary user."""

import functools
import subprocess

import pytest

from kube_actors.net.namespaces.tools import NoNetwork, find_tools

UNPRIVILEGED = ("unshare", "--map-user=1000", "--map-group=1000")


@functools.cache
def offline():
    """Return the command prefix, or skip the test if the namespace network cannot run here."""
    try:
        script = f'{find_tools()["ip"]} link set lo up && exec "$@"'
    except NoNetwork as error:
        pytest.skip(str(error))
    for flags in ("-n", "-rn"):
        prefix = ("unshare", flags, "sh", "-c", script, "sh")
        if subprocess.run([*prefix, *UNPRIVILEGED, "true"], check=False).returncode == 0:
            return prefix
    pytest.skip("this machine allows no namespaces")


def without_namespaces():
    """Return a command prefix under which the kernel refuses to create namespaces."""
    script = 'for f in /proc/sys/user/max_*_namespaces; do echo 0 >$f; done; exec "$@"'
    return (*offline(), "unshare", "-r", "sh", "-c", script, "sh")
