"""Raft is usable alone: importing it loads nothing else of ours and no event loop."""

import subprocess
import sys
from functools import cache

PROBE = """
import sys
before = set(sys.modules)
import kube_actors.raft
print(*sorted(set(sys.modules) - before))
"""


@cache
def loaded() -> set[str]:
    process = subprocess.run(
        [sys.executable, "-c", PROBE], capture_output=True, text=True, check=True, timeout=60
    )
    return set(process.stdout.split())


def test_importing_raft_loads_no_other_subpackage_and_no_event_loop() -> None:
    modules = loaded()
    own_modules = {name for name in modules if name.startswith("kube_actors")}
    hooks = {
        "kube_actors",
        "kube_actors._base",
        "kube_actors._base.frozen",
    }
    assert {name for name in own_modules if not name.startswith("kube_actors.raft")} == hooks
    assert "kube_actors.raft.sessions" in own_modules
    roots = {name.partition(".")[0] for name in modules}
    assert roots & {"asyncio", "anyio", "trio", "msgpack", "selectors", "socket", "ssl"} == set()


def test_attrs_is_the_only_third_party_import() -> None:
    roots = {name.partition(".")[0] for name in loaded()}
    third_party = {name for name in roots if name not in sys.stdlib_module_names}
    assert third_party <= {"kube_actors", "attr", "attrs", "__mp_main__"}
