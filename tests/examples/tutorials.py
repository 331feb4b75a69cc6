"""Follows the README and the tutorials in an environment that has only the wheel installed.

``.ci/installed`` runs it. Each page starts in an empty directory and without a cluster. It has
kubectl, and the packages that its own ``pip install`` commands name. Started as root, it runs all
commands but those as an ordinary user. A page with ``docker`` commands gets a real Docker Engine
with the containerd image store, and runs in that engine's network.
"""

import argparse
import os
import shlex
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from tests.docker.base_images import import_databases, publish_python
from tests.docker.engine import Engine, docker_engine
from tests.examples.manual import ROOT, TUTORIALS, Block, Terminal, read_blocks
from tests.examples.suggestions import follow_suggestions, suggestions_of
from tests.support.ordinary_user import UID, as_user
from tests.support.programs import INSTALL, find_program


class InstalledTerminal(Terminal):
    """A shell in the virtual environment ``env``, which sees nothing of the developer's."""

    def __init__(self, directory: Path, blocks: list[Block], env: Path) -> None:
        path = [str(env / "bin"), "/usr/sbin", "/sbin", os.defpath]
        super().__init__(directory, blocks, Path(os.devnull), path)
        self._python, self._packages = str(env / "bin" / "python"), env / "lib"
        if os.geteuid() == 0:
            self._prefix = as_user(directory, is_offline=False)
            self._give(*directory.iterdir())

    def use_docker(self, engine: Engine) -> None:
        """Let the user reach ``engine``, as a member of the group ``docker`` does."""
        config = self._directory / ".docker"
        engine.install_plugins(config)
        self._give(config)
        self._env.pop("DOCKER_CONFIG", None)
        self._env["DOCKER_HOST"] = engine.env["DOCKER_HOST"]
        self._env["PATH"] = f"{engine.directory / 'bin'}{os.pathsep}{self._env['PATH']}"
        self._prefix = [*engine.in_network, *self._prefix]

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


def _uses_docker(block: Block) -> bool:
    return any(command.startswith("docker ") for command, _ in block.commands)


def _start_engine(stack: ExitStack) -> Engine | None:
    """Start a Docker Engine that has the tutorials' public images, if this machine can."""
    if os.geteuid() or not find_program("dockerd"):
        reason = "skipped the Docker commands, which need root and `make programs`"
        assert os.environ.get("CI") != "true", reason
        print(reason)
        return None
    # With the containerd store, a rebuild fails now and then: "parent snapshot does not exist".
    engine = stack.enter_context(docker_engine("overlay2", has_registry=True))
    publish_python(engine, ROOT / "examples/orders/requirements.txt")
    import_databases(engine)
    return engine


def follow_page(blocks: list[Block], env: Path, engine: Engine | None) -> None:
    """Run a page's commands in order, each Python file that none names, and its suggestions."""
    commands = " ".join(command for block in blocks for command, _ in block.commands)
    with ExitStack() as stack:
        stack.enter_context(undoing_installs(env))
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        terminal = stack.enter_context(closing(InstalledTerminal(directory, blocks, env)))
        if engine and any(map(_uses_docker, blocks)):
            terminal.use_docker(engine)
        suggested = suggestions_of(blocks[0].page)
        for block in blocks:
            terminal.follow(block)
            if block.language == "yaml":  # A CI step runs where the page has led the reader.
                follow_suggestions(terminal, [each for each in suggested if each in block.text])
                suggested = [each for each in suggested if each not in block.text]
            if block.language == "python" and block.file and block.file not in commands:
                runner = "pytest" if block.file.startswith("test_") else "python"
                terminal.run(f"{runner} {block.file}", [])
        follow_suggestions(terminal, suggested)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("env", type=Path, help="the virtual environment")
    parser.add_argument("pages", nargs="*", default=TUTORIALS)
    arguments = parser.parse_args()
    runnable = [block for block in read_blocks() if block.page in arguments.pages and block.runs]
    with ExitStack() as stack:
        engine = _start_engine(stack) if any(map(_uses_docker, runnable)) else None
        for page in arguments.pages:
            began = time.monotonic()
            blocks = [
                each
                for each in runnable
                if each.page == page and (engine or not _uses_docker(each))
            ]
            assert blocks, f"{page} has nothing to run"
            follow_page(blocks, arguments.env, engine)
            print(f"{page}: passed in {time.monotonic() - began:.0f} s", flush=True)


if __name__ == "__main__":
    main()
