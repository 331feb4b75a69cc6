"""Runs benchmarks as ``python -m`` does, each in a fork, so that they share the imports.

Each line of input is a JSON list: the files for stdout and stderr, the module, and its arguments.
Each line of output is an exit code.
"""

import gc
import json
import os
import runpy
import sys
from importlib import import_module

PRELOADED = ("trio", "kube_actors.cluster", "kube_actors.simulation", "kube_actors.store")


def redirect(descriptor: int, path: str, mode: str) -> None:
    with open(path, mode) as file:
        os.dup2(file.fileno(), descriptor)


def main() -> None:
    for name in PRELOADED:
        import_module(name)
    gc.collect()
    for line in sys.stdin:
        if child := os.fork():
            print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)
            continue
        stdout, stderr, *sys.argv = json.loads(line)
        redirect(0, os.devnull, "r")
        redirect(1, stdout, "w")
        redirect(2, stderr, "w")
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
        return


if __name__ == "__main__":
    main()
