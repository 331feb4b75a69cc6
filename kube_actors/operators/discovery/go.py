"""Finds the main package of an operator in Go, and how to get its binary."""

import os
import re
import shlex
import shutil
from pathlib import Path

from kube_actors.operators.discovery.repository import Choice, NotDiscovered, Repository

_MANAGER = re.compile(r"NewManager\(|manager\.New\(|sharedmain\.|InformerFactory|InClusterConfig")


def find_go_program(repository: Repository, executable: str) -> list[Choice]:
    """Return the options that build and run the operator; none if there is no main package.

    ``executable`` is the program's name in its image, if known. Raises NotDiscovered.
    """
    modules = {path.parent for path in repository.named(r"go\.mod")}
    mains = [
        path
        for path in repository.sources(".go")
        if modules.intersection(path.parents) and "\nfunc main()" in repository.text(path)
    ]
    if not mains:
        return []
    main = max(
        mains,
        key=lambda path: (
            bool(executable) and path.parent.name == executable,
            bool(_MANAGER.search(repository.text(path))),
            bool(re.search("manager|operator|controller", path.parent.name)),
        ),
    )
    module = next(folder for folder in main.parents if folder in modules)
    package = "/".join((".", *main.parent.relative_to(module).parts))
    chdir_option = ["-C", module.as_posix()] if module.parts else []
    build = shlex.join(["go", "build", *chdir_option, "-o", "bin/manager", package])
    data = main.parent / "kodata"
    variable = Choice("env", f"KO_DATA_PATH={data.as_posix()}", "ko puts this into the image")
    env = [variable] if data.is_dir() else []
    if shutil.which("go"):
        return [
            *env,
            Choice("build", build, f"{main.as_posix()} starts the manager"),
            Choice("operator", _command(module / "bin/manager"), "the result of that build"),
        ]
    for folder in ("bin", ".", "build/_output/bin"):
        for name in (executable, "manager", main.parent.name):
            if (binary := module / folder / name).is_file() and os.access(binary, os.X_OK):
                reason = "go is not on the PATH to rebuild it"
                return [*env, Choice("operator", _command(binary), reason)]
    raise NotDiscovered(f"the operator is not built, and go is not on the PATH: run `{build}`")


def _command(binary: Path) -> str:
    return shlex.quote(f"./{binary.as_posix()}")
