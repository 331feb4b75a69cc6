"""Follows the README and the tutorials in an environment that has only the wheel installed.

``.ci/installed`` runs it. Each page starts in an empty directory and without a cluster. It has
kubectl, and the packages that its own ``pip install`` commands name. Started as root, it runs all
commands but those as an ordinary user.
"""

import argparse
import os
import shlex
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tests.examples.manual import TUTORIALS, Block, Terminal, read_blocks
from tests.ordinary_user import UID, as_user
from tests.programs import INSTALL


class InstalledTerminal(Terminal):
    """A shell in the virtual environment ``env``, which sees nothing of the developer's."""

    def __init__(self, directory: Path, blocks: list[Block], env: Path) -> None:
        path = [str(env / "bin"), "/usr/sbin", "/sbin", os.defpath]
        super().__init__(directory, blocks, Path(os.devnull), path)
        self._python, self._packages = str(env / "bin" / "python"), env / "lib"
        if os.geteuid() == 0:
            self._prefix = as_user(directory, is_offline=False)
            self._give(*directory.iterdir())

    def _give(self, *paths: Path) -> None:
        """Let the user edit the page's files, and Python keep its byte code."""
        for path in (*paths, *self._packages.glob("**/")) if self._prefix else ():
            os.chown(path, UID, UID)

    def run(self, command: str, shown: list[str], code: int = 0) -> None:
        if not command.startswith("pip install "):
            super().run(command, shown, code)
            return
        pip = [sys.executable, "-m", "pip", "--python", self._python, "install", "--no-compile"]
        if "kube-actors" not in command:  # Other projects' packages may come the faster way.
            pip = [*INSTALL, self._python]
        prefix, self._prefix = self._prefix, []
        super().run(command.replace("pip install", shlex.join(pip)), shown, code)
        self._prefix = prefix
        self._give()


@contextmanager
def undoing_installs(env: Path) -> Iterator[None]:
    """Remove the packages and scripts that the block adds to a virtual environment."""

    def entries() -> set[Path]:
        return {*env.glob("bin/*"), *env.glob("lib/*/site-packages/*")}

    before = entries()
    yield
    for path in entries() - before:
        (shutil.rmtree if path.is_dir() else os.unlink)(path)


def follow_page(blocks: list[Block], env: Path) -> None:
    """Run a page's commands in order, and each of its Python files that no command names."""
    commands = " ".join(command for block in blocks for command, _ in block.commands)
    with (
        undoing_installs(env),
        tempfile.TemporaryDirectory() as directory,
        closing(InstalledTerminal(Path(directory), blocks, env)) as terminal,
    ):
        for block in blocks:
            terminal.follow(block)
            if block.language == "python" and block.file and block.file not in commands:
                runner = "pytest" if block.file.startswith("test_") else "python"
                terminal.run(f"{runner} {block.file}", [])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("env", type=Path, help="the virtual environment")
    parser.add_argument("pages", nargs="*", default=TUTORIALS)
    arguments = parser.parse_args()
    for page in arguments.pages:
        began = time.monotonic()
        blocks = [block for block in read_blocks() if block.page == page and block.runs]
        assert blocks, f"{page} has nothing to run"
        follow_page(blocks, arguments.env)
        print(f"{page}: passed in {time.monotonic() - began:.0f} s", flush=True)


if __name__ == "__main__":
    main()
