"""Every private name of asyncio, trio and anyio that virtual time uses is checked at its start."""

import re
from pathlib import Path
from pkgutil import resolve_name

import anyio
import pytest
import trio

import kube_actors
from kube_actors.simulation import private_hooks
from kube_actors.simulation.determinism import BACKENDS
from kube_actors.simulation.private_hooks import hooks_of

check_hooks = private_hooks.check_hooks.__wrapped__


def install(monkeypatch, path: str, hook: str, attributes: dict[str, object]) -> None:
    """Have only this hook checked, on a class with these attributes."""
    monkeypatch.setattr(private_hooks, "hooks_of", lambda _: {path: (hook,)})
    monkeypatch.setattr(private_hooks, "resolve_name", lambda _: type("Owner", (), attributes))


@pytest.mark.parametrize("backend", BACKENDS)
def test_each_missing_or_changed_hook_is_named(backend: str, monkeypatch) -> None:
    check_hooks(backend)
    for path, hooks in hooks_of(backend).items():
        for hook in hooks:
            name, is_function, _ = hook.removeprefix("uses ").partition("(")
            changed = {name: lambda self, moved: None} if is_function else {}
            install(monkeypatch, path, hook, changed)
            with pytest.raises(ImportError, match=f"does not work with .*{name}"):
                check_hooks(backend)


def test_a_new_option_of_a_replaced_hook_is_an_error_but_a_wrapper_is_not(monkeypatch) -> None:
    install(monkeypatch, "asyncio:Loop", "_remove(fd)", {"_remove": lambda *args, **kwargs: None})
    check_hooks("asyncio")
    install(
        monkeypatch, "asyncio:Loop", "_remove(fd)", {"_remove": lambda self, fd, context=None: None}
    )
    with pytest.raises(ImportError, match=r"Python 3.* takes \(fd, context\) instead of \(fd\)"):
        check_hooks("asyncio")


def test_a_missing_function_is_not_left_unpatched(monkeypatch) -> None:
    monkeypatch.delattr(trio._core._run, "setup_runner")
    with pytest.raises(ImportError, match=r"has no trio\._core\._run\.setup_runner"):
        kube_actors.run(anyio.lowlevel.checkpoint, virtual_time=True)


def test_the_tables_list_every_private_name_that_the_loops_use() -> None:
    root = Path(private_hooks.__file__).parent
    files = [
        "determinism",
        "virtual_time",
        "in_process/guest_loop",
        "in_process/loops",
        "in_process/environment",
    ]
    source = "".join((root / f"{name}.py").read_text() for name in files)
    used = set(re.findall(r'(?:\.|"|def )(_[a-z]\w*)', source))
    used -= {"_call", "_errors", "_getframe", "_scope", "_stop"}  # Namesakes.
    tables = hooks_of("asyncio") | hooks_of("trio")
    theirs = set()
    for owner in map(resolve_name, tables):
        theirs.update(dir(owner), private_hooks._names_in(owner))
    assert used & theirs - set(re.findall(r"\w+", repr(tables))) == set()
