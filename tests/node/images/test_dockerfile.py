"""What we read from a Dockerfile is what the real Docker puts into the image's configuration."""

import json

import pytest

from kube_actors.node.images.dockerfile import read_dockerfile
from tests.docker.engine import docker_engine

DOCKERFILES = [
    r"""
ARG BASE=scratch PORT=80
FROM $BASE
ARG PORT
ARG UNSET
ENV A="x y" B=x\ y C='$A' D=\$A
ENV E=${A}z F=${UNSET:-none} G=${A:+set} A=again H=$A
ENV OLD  style  with spaces
EXPOSE $PORT 53/udp
workdir /srv
WORKDIR app/../data
USER 7:8
STOPSIGNAL SIGQUIT
CMD serve --port $PORT \
  # a comment between continued lines
  --fast
""",
    """
FROM scratch AS base
SHELL ["/bin/bash", "-ec"]
ENV KEPT=1
CMD ["dropped"]
FROM scratch AS unused
ENV LOST=1
FROM base
ENTRYPOINT exec server
""",
    """# escape=`
FROM scratch
ENV A=1 `
    B=2
COPY <<END /notes
USER nobody
END
CMD ["kept", "$A"]
ENTRYPOINT ["run"]
""",
    """
FROM scratch
EXPOSE 7000-7002
CMD ['not', 'json']
""",
]


@pytest.mark.system("dockerd")
def test_a_dockerfile_reads_as_docker_builds_it(tmp_path):
    with docker_engine() as engine:
        for text in DOCKERFILES:
            (tmp_path / "Dockerfile").write_text(text)
            engine.docker("build", "--tag=it", tmp_path)
            built = json.loads(engine.docker("image", "inspect", "--format={{json .Config}}", "it"))
            stage = read_dockerfile(text)
            env = dict(pair.split("=", 1) for pair in built["Env"])
            assert stage.env == {name: env[name] for name in env.keys() - {"PATH"}}
            assert stage.entrypoint == (built["Entrypoint"] or [])
            assert stage.command == (built["Cmd"] or [])
            assert (stage.working_dir or "/") == (built["WorkingDir"] or "/")
            assert (stage.user, stage.stop_signal) == (built["User"], built.get("StopSignal", ""))
            assert stage.ports == {
                int(port.split("/")[0]) for port in built.get("ExposedPorts", ())
            }
