"""Other people's programs that system tests drive: from `.ci/programs`, or else from PATH.

A test names those that it needs in its marker, as in ``pytest.mark.system("kubectl")``.
"""

import os
import shutil
import sys

SEARCH_PATH = (f"{sys.prefix}/programs/bin", *os.get_exec_path(), "/usr/sbin", "/sbin")


def find_program(name: str) -> str | None:
    """Return the path of a program, or None if this machine does not have it."""
    return shutil.which(name, path=os.pathsep.join(SEARCH_PATH))


ETCD, ETCDCTL, HELM, KUBECTL = (
    find_program(name) or name for name in ("etcd", "etcdctl", "helm", "kubectl")
)
