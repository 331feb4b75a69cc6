"""Other people's programs that system tests drive: from `.ci/programs`, or else from PATH.

A test names those that it needs in its marker, as in ``pytest.mark.system("kubectl")``.
"""

import os
import shutil
import sys
from pathlib import Path

INSTALL = (str(Path(__file__).parents[2] / ".ci" / "install"), sys.prefix)
"""The command that installs packages; an interpreter and pip's arguments follow."""
SEARCH_PATH = (f"{sys.prefix}/programs/bin", *os.get_exec_path(), "/usr/sbin", "/sbin")


def find_program(name: str) -> str | None:
    """Return the path of a program, or None if this machine does not have it."""
    return shutil.which(name, path=os.pathsep.join(SEARCH_PATH))


ETCD, ETCDCTL, HELM, KUBECTL = (
    find_program(name) or name for name in ("etcd", "etcdctl", "helm", "kubectl")
)
ETCD_3_5, ETCDCTL_3_5 = (find_program(name) or name for name in ("etcd3.5", "etcdctl3.5"))
"""For the tests of what etcd 3.5 added. Debian and conda-forge have only 3.4."""
KUBECTL_1_36 = find_program("kubectl1.36") or "kubectl1.36"
"""For the tests of flags that are newer than conda-forge's kubectl 1.34."""
