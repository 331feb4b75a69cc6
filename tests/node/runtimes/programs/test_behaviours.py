"""One table of file and lifecycle behaviours, for simulated pods and for real processes."""

import os
import shutil

import anyio
import pytest

import kube_actors
from kube_actors import Cluster, PythonImage
from kube_actors.node.runtimes import namespaces_unavailable
from tests.cluster.few_controllers import QUIET_MASTER, only
from tests.node.runtimes.programs.pods import (
    config_map,
    container,
    needs_linux,
    output,
    pod,
    python,
    sh,
    termination,
)
from tests.simulation.files import behaviours

pytestmark = [needs_linux, pytest.mark.system]

SOURCES = {
    "show.py": "import os, sys; print(*sys.argv[1:], os.environ['COLOR'])",
    "entry.sh": '#!/bin/sh\nset -eu\nexport COLOR=green # a comment\nexec "$@"\n',
    "serve.py": """import os, signal, sys, time
if sys.argv[1:]:
    signal.signal(signal.SIGTERM, lambda *_: (print(os.listdir("/data")), sys.exit(3)))
open("/tmp/started", "w").close()
while True:
    time.sleep(0.1)
""",
}
SCRIPT = r"""A='x  y'; echo $A "$A" '$A' \$A ${B:-default} "${B-}" "$0" $#
N=web-1-2; echo ${N##*-} ${N#*-} ${N%-*} ${N%%-*} "$(hostname).local"
false || echo or $?; false && echo and; ! test -e /data/f && echo absent
until [ -s /data/f ]; do echo 1 > /data/f; echo -n 2 >> /data/f; done
mkdir -p /data/a/b && cd /data/a && cp ../f b && cp -r b c && rm -rf b && touch d && ls && pwd
if [ 1 -gt 2 ]; then echo if; elif [ "$1" = one ]; then cat c/f; else echo else; fi
COLOR=pink python \
  /app/show.py; echo $COLOR
set -e; python -c 'exit(4)' > /dev/null 2>&1; echo unreached"""
PRINTED = [
    "x y x  y $A $A default  name 1",
    "2 1-2 web-1 web shell.local",
    *("or 1", "absent", "c", "d", "/data/a", "1", "2pink", "red"),
]
FILE_MOUNTS = [
    {"name": "data", "mountPath": "/etc/table/part", "subPath": "part"},
    {"name": "config", "mountPath": "/etc/table/config"},
]
IDENTITY = """print(socket.gethostname(), open('/etc/hostname').read().strip(), os.getpid())
assert 'me' in open('/etc/hosts').read().split()
print(*map(os.environ.get, ('HOSTNAME', 'VERSION', 'PYTEST_CURRENT_TEST')), os.getcwd())
print(open('/run/secrets/kubernetes.io/serviceaccount/namespace').read(), end='')"""
PRIVATE = "for name in ('state', '/tmp/state', '/state', '/var/lib/state'): open(name, 'x')"
SEALED = "print(*(os.access(path, os.W_OK) for path in ('.', '/', '/data')))"
SERVE = "import http.server as h; h.HTTPServer(('', 22123), h.SimpleHTTPRequestHandler)"
SIDECAR = container(
    "sidecar",
    python(f"signal.signal(15, lambda *_: os._exit(0)); {SERVE}.serve_forever()"),
    workingDir="/data",
    restartPolicy="Always",
    startupProbe={"httpGet": {"port": 22123}, "periodSeconds": 1, "failureThreshold": 200},
)
FETCH = "from urllib.request import urlopen; print(urlopen('http://localhost:22123/f').read())"


def stopped(grace_s):
    """Return the fields with which the kubelet stops serve.py once it has started."""
    command = {"command": ["test", "!", "-f", "/tmp/started"]}
    probe = {"exec": command, "periodSeconds": 1, "failureThreshold": 1, "timeoutSeconds": 100}
    return {"livenessProbe": probe | {"terminationGracePeriodSeconds": grace_s}}


def hook(which, command):
    return {"lifecycle": {which: {"exec": {"command": command}}}}


BLUE = [{"name": "COLOR", "value": "blue"}]
PRE_STOP = hook("preStop", sh("sleep 0.5 && touch /data/drained"))
POST_START = hook("postStart", python("os.mkdir('hooked')"))
INIT = {"initContainers": [container("init", sh("echo 1 > /data/f")), SIDECAR]}
TABLE = [
    (pod("defaults", None), 0, ["default red"]),
    (pod("args", None, args=["$(COLOR)"], env=BLUE), 0, ["blue blue"]),
    (pod("module", ["python3", "-um", "show", "-c"]), 0, ["-c red"]),
    (pod("env", ["env", "COLOR=gray", "python", "show.py"]), 0, ["gray"]),
    (pod("console-script", ["pygmentize", "-N", "a.py"]), 0, ["python"]),
    (pod("entry-point", ["./entry.sh", "python", "show.py", "a  b"]), 0, ["a  b green"]),
    (pod("shell", sh(SCRIPT, "name", "one")), 4, PRINTED),
    (pod("exit-message", python("sys.exit('why')")), 1, ["why"]),
    (pod("exit-code", python("os._exit(258)")), 2, []),
    (pod("reopened", python("print(1); open('/dev/stdout', 'w').write('2')")), 0, ["1", "2"]),
    (pod("me", python(IDENTITY)), 0, ["me me 1", "me 7 None /app", "default"]),
    (pod("private-1", python(PRIVATE)), 0, []),
    (pod("private-2", python(PRIVATE)), 0, []),
    (
        pod("sealed", python(SEALED), securityContext={"readOnlyRootFilesystem": True}),
        0,
        ["False False True"],
    ),
    (pod("pre-stop", sh("exec python serve.py 1"), **stopped(100), **PRE_STOP), 3, ["['drained']"]),
    (pod("no-handler", ["python", "serve.py"], **stopped(1)), 137, []),
    (pod("below-shell", sh("python serve.py 1; true"), **stopped(1)), 137, []),
    (pod("post-start", sh("until test -d hooked; do sleep 1; done; sleep 1"), **POST_START), 0, []),
    (pod("sidecar", python(FETCH), INIT), 0, [r"b'1\n'"]),
    (pod("message", python("open('/dev/termination-log', 'w').write('bye')")), 0, []),
    (
        pod("files", ["python", "behaviours.py"], mounts=FILE_MOUNTS),
        0,
        [function.__name__ for function in behaviours.TABLE],
    ),
]


@pytest.mark.parametrize("where", ["asyncio", "trio", "real"])
def test_python_image_behaves_as_on_the_real_kernel(tmp_path, where):
    if reason := namespaces_unavailable():
        pytest.skip(reason)
    shutil.copy(behaviours.__file__, tmp_path)
    for name, text in SOURCES.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    image = PythonImage(
        tmp_path,
        entrypoint=["python", "show.py"],
        arguments=["default"],
        env={"COLOR": "red"},
        working_dir="/app",
    )

    async def main():
        runtime = "process" if where == "real" else "simulated"
        async with Cluster(
            1, 1, images={"app": image}, runtime=runtime, timings=QUIET_MASTER, controllers=only()
        ) as cluster:
            await cluster.client.apply([config_map(key="value"), *(row[0] for row in TABLE)])
            for manifest, code, lines in TABLE:
                ended = await termination(cluster, name := manifest["metadata"]["name"])
                assert (await output(cluster, name), ended["exitCode"]) == (lines, code), name
            assert (await termination(cluster, "message"))["message"] == "bye"

    if where == "real":
        anyio.run(main)
    else:
        kube_actors.run(main, virtual_time=True, backend=where)
    assert set(os.listdir(tmp_path)) == {*SOURCES, "behaviours.py"}
