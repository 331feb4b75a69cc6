"""Does what ``python -m MODULE …`` does, after moving to a network with only loopback."""

import ctypes
import os
import runpy
import subprocess
import sys

from kube_actors.network.tools import find_tools

CLONE_NEWNET = 0x40000000

if __name__ == "__main__":
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    subprocess.run([find_tools()["ip"], "link", "set", "lo", "up"], check=True)
    del sys.argv[0]
    sys.path[0] = os.getcwd()
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
