"""Finds the main package of an operator in Go, and how to get its binary."""

import os
import re
import shlex
import shutil
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from kube_actors.operators.discovery.repository import Choice, NotDiscovered, Repository, is_tool

_OUTPUTS = ("bin", ".", "build/_output/bin")
_MANAGER = re.compile(r"NewManager\(|manager\.New\(|sharedmain\.|InformerFactory|InClusterConfig")


def find_go_programs(repository: Repository, executable: str) -> Iterator[list[Choice]]:
    """Yield the options that build and run each likely main package, or run a built binary.

    ``executable`` is the program's name in its image, if known. Raises NotDiscovered if there is a
    main package, but no way to build or run it.
    """

    def signs(path: Path) -> tuple[bool, ...]:
        return (
            bool(executable) and path.parent.name == executable,
            bool(_MANAGER.search(repository.text(path))),
            bool(re.search("manager|operator|controller", path.parent.name)),
        )

    mains = [path for path in repository.sources(".go") if "\nfunc main()" in repository.text(path)]
    mains = [p for p in mains if p.parent.name == executable or not is_tool(p.parent.name)]
    mains.sort(key=signs, reverse=True)
    problems = []
    # A build takes long, so a second package needs a sign of being an operator.
    likely = mains[:1] + [main for main in mains[1:2] if any(signs(main))]
    for main in likely:
        module = next((folder for folder in main.parents if (folder / "go.mod").is_file()), Path())
        has_module = any((folder / "go.mod").is_file() for folder in main.absolute().parents)
        package = "/".join((".", *main.parent.relative_to(module).parts))
        output = "bin/manager" if main == mains[0] else f"bin/manager-{main.parent.name or 'main'}"
        chdir_option = ["-C", module.as_posix()] if module.parts else []
        build = shlex.join(["go", "build", *chdir_option, "-o", output, package])
        data = main.parent / "kodata"
        variable = Choice(
            "env",
            f"KO_DATA_PATH={data.as_posix()}",
            "the operator's build tool, ko, would put this directory into its image",
        )
        env = [variable] if data.is_dir() else []
        names = (executable, Path(output).name, main.absolute().parent.name, Path.cwd().name)
        paths = (module / folder / name for folder in _OUTPUTS for name in names)
        binary = next((path for path in paths if path.is_file() and os.access(path, os.X_OK)), None)
        if has_module and shutil.which("go"):
            yield [
                *env,
                Choice("build", build, f"{main.as_posix()} starts the manager"),
                Choice(
                    "operator", _command(module / output), "the executable that --build produces"
                ),
            ]
        elif binary:
            obstacle = "go is not on the PATH" if has_module else "there is no go.mod"
            yield [*env, Choice("operator", _command(binary), f"{obstacle} to rebuild this binary")]
        elif shutil.which("go"):
            reason = (
                "the repository has no go.mod, "
                "so the operator is built in a temporary copy of its source"
            )
            yield [
                *env,
                Choice("build", _build_without_module(repository, output, package), reason),
                Choice("operator", _command(Path(output)), "the executable that --build produces"),
            ]
        else:
            problems.append(f"the operator is not built, and go is not on the PATH: run `{build}`")
    if problems:
        raise NotDiscovered(problems[0])


def _build_without_module(repository: Repository, output: str, package: str) -> str:
    """Return a command that builds a copy of Go source that is not a module.

    The copy is built in a GOPATH if the source has a ``vendor`` directory, or else as a new module.
    """
    packages = {path.parent.as_posix() for path in repository.sources(".go")}
    imports = set(re.findall(r'"(\w[\w.-]*(?:/\w[\w.-]*)+)"', repository.source))
    roots = Counter(
        path.removesuffix(f"/{own}")
        for path in sorted(imports)
        for own in packages
        if path.endswith(f"/{own}") and not Path("vendor", path).exists() and "k8s.io" not in path
    )
    root = max(roots, key=roots.__getitem__, default="operator")
    prepare = f"go mod init {root} && go mod tidy &&"
    if Path("vendor").is_dir():
        prepare = 'GOPATH="$t" GO111MODULE=off GOFLAGS='
    return (
        f"""t=$(mktemp -d) && trap 'rm -rf "$t"' EXIT && mkdir -p "$t/src/{root}" && """
        f'cp -R ./* "$t/src/{root}" && cd "$t/src/{root}" && '
        f'{prepare} go build -o "$OLDPWD"/{shlex.join([output, package])}'
    )


def _command(binary: Path) -> str:
    return shlex.quote(f"./{binary.as_posix()}")
