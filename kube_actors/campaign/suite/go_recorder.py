"""The program for ``go test -exec``: ``go_recorder.py DIRECTORY BINARY ARGUMENT…``.

It keeps a test binary and the way in which Go would start it, and runs no test. It runs as a
script, with only the standard library.
"""

import json
import os
import shutil
import sys
import tempfile


def _main(directory: str, binary: str, *arguments: str) -> None:
    if not binary.endswith(".test"):  # `go run` obeys -exec too.
        os.execv(binary, [binary, *arguments])
    folder = tempfile.mkdtemp(dir=directory)
    # The binary keeps its name, which client-go sends as its user agent.
    copy = shutil.copy(binary, folder)
    with open(os.path.join(folder, "start.json"), "w", encoding="ascii") as file:
        json.dump([os.getcwd(), [copy, *arguments], dict(os.environ)], file)


if __name__ == "__main__":
    _main(*sys.argv[1:])
