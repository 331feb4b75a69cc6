"""Images and logins of the real Docker Engine, with each of its image stores, and of Podman."""

import json
import os
import subprocess
import sys
from contextlib import closing
from urllib.parse import parse_qsl

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.cli.pod_programs import fetch_images
from kube_actors.node.images import ARCHITECTURE, BadImage, Fetch
from tests.docker.engine import REGISTRY, STORES, docker_engine
from tests.node.images.mock_registry import Content
from tests.node.real.archives import tar

pytestmark = pytest.mark.system("dockerd", "docker-registry", "podman")

OWN, FOREIGN = f"linux/{ARCHITECTURE}", "linux/s390x"
DOCKERFILE = """
FROM scratch
ARG TARGETPLATFORM
ARG MODE=plain
COPY version /
ENV PLATFORM=$TARGETPLATFORM MODE=$MODE
CMD ["/serve"]
"""
only_containerd = pytest.mark.parametrize("running_engine", ["containerd"], indirect=True)


@pytest.fixture(scope="module", params=STORES)
def running_engine(request):
    if os.geteuid():
        pytest.skip("only root can start dockerd")
    with docker_engine(request.param, has_registry=True) as engine:
        yield engine


@pytest.fixture
def engine(running_engine, store, tmp_path, monkeypatch):
    """The engine as this test's Docker, with no Podman and no login."""
    running_engine.install_plugins(tmp_path / ".docker")
    monkeypatch.setitem(running_engine.env, "DOCKER_CONFIG", str(tmp_path / ".docker"))
    (programs := tmp_path / "bin").mkdir()
    (programs / "podman").write_text("#!/bin/sh\necho 'image not known' >&2; exit 125")
    (programs / "podman").chmod(0o755)
    for name, value in running_engine.env.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PATH", str(programs), prepend=os.pathsep)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    with running_engine.entering_network():
        yield running_engine


@pytest.fixture
def podman(engine, tmp_path, monkeypatch):
    """A function that runs the real Podman, whose storage is this test's."""
    monkeypatch.delenv("CONTAINER_HOST")
    (tmp_path / "bin/podman").write_text(
        f"""#!/usr/bin/env -S unshare --mount sh
        mount -t tmpfs none /var/lib # Podman has a cache there.
        unset DOCKER_CONFIG
        PATH=/usr/bin:/usr/sbin exec podman --storage-driver vfs --events-backend none \\
          --root {tmp_path}/root --runroot {engine.directory}/run --tmpdir {tmp_path}/libpod "$@"
        """
    )
    return lambda *arguments: subprocess.run(["podman", *arguments], check=True)


def build(engine, name, version, *options):
    """Build an image whose file ``/version`` holds ``version``."""
    context = engine.directory / "context"
    context.mkdir(exist_ok=True)
    (context / "Dockerfile").write_text(DOCKERFILE)
    (context / "version").write_text(version)
    engine.docker("build", "--quiet", "--tag", name, *options, context)


def fetched(store, name):
    """Return an image's origin and version. No engine may cause a doubt."""
    origin = (fetch := Fetch(store, name)).from_anywhere("Never")
    assert fetch.problems == []
    with closing(store.open(name)) as image:
        assert image.program.env["PLATFORM"] == OWN
        return origin, image.find("version").read_text()


def test_a_rebuilt_tag_is_copied_again_and_a_removed_tag_is_dropped(engine, store):
    build(engine, "shop:dev", "1")
    assert fetched(store, "shop:dev") == ("copied from docker", "1")
    assert fetched(store, "docker.io/library/shop:dev") == ("from docker, unchanged", "1")
    engine.docker("tag", "shop:dev", "shop:old")
    build(engine, "shop:dev", "2")
    assert fetched(store, "shop:dev") == ("copied from docker", "2")
    engine.docker("tag", "shop:old", "shop:dev")
    assert fetched(store, "shop:dev") == ("copied from docker", "1")
    engine.docker("image", "rm", "shop:dev")
    with pytest.raises(BadImage, match=r"pull policy is Never$"):
        fetched(store, "shop:dev")


def test_a_digest_keeps_its_image_when_the_tag_moves(engine, store):
    build(engine, name := f"{REGISTRY}/pinned:1", "1")
    engine.docker("push", name)
    pinned = engine.docker("inspect", "--format", "{{index .RepoDigests 0}}", name)
    assert fetched(store, pinned) == ("copied from docker", "1")
    build(engine, name, "2")
    engine.docker("pull", pinned)
    assert fetched(store, name) == ("copied from docker", "2")
    assert fetched(store, pinned.replace("@", ":1@")) == ("from docker, unchanged", "1")


@only_containerd
def test_a_multi_platform_image_with_attestations_gives_this_machines_image(engine, store):
    name = f"{REGISTRY}/multi:1"
    build(engine, name, "1", "--platform", f"{FOREIGN},{OWN}", "--provenance", "mode=max")
    engine.docker("push", name)
    assert "attestation-manifest" in engine.docker("buildx", "imagetools", "inspect", name)
    assert fetched(store, name) == ("copied from docker", "1")
    copied = store.names()
    store.remove(name)
    assert Fetch(store, name).from_registry() == f"pulled from {REGISTRY}"
    assert store.names() == copied


def test_an_image_for_another_machine_is_named_and_not_taken(engine, store):
    build(engine, "foreign:1", "1", "--platform", FOREIGN)
    with pytest.raises(BadImage, match=f"docker has foreign:1 only for {FOREIGN}; build or pull"):
        fetched(store, "foreign:1")


@only_containerd
def test_an_index_of_which_docker_has_only_another_platform_is_pulled(engine, store):
    name = f"{REGISTRY}/partial:1"
    build(engine, name, "partial", "--platform", f"{FOREIGN},{OWN}", "--build-arg", "MODE=partial")
    engine.docker("push", name)
    engine.docker("image", "rm", name)
    engine.docker("builder", "prune", "--all", "--force")
    engine.docker("pull", "--platform", FOREIGN, name)
    Fetch(store, name).from_anywhere("IfNotPresent")
    with closing(store.open(name)) as image:
        assert image.program.env["PLATFORM"] == OWN


@only_containerd
def test_an_image_that_docker_cannot_export_is_pulled_if_it_is_the_same(engine, store, capsys):
    build(engine, name := f"{REGISTRY}/damaged:1", "damaged")
    engine.docker("push", name)
    manifest = engine.docker("buildx", "imagetools", "inspect", "--raw", name)
    own = f"{name}@{json.loads(manifest)['manifests'][0]['digest']}"
    (layer,) = json.loads(engine.docker("buildx", "imagetools", "inspect", "--raw", own))["layers"]
    (blob,) = engine.directory.glob(f"data/containerd/*/*content/blobs/*/{layer['digest'][7:]}")
    blob.write_bytes(bytes(layer["size"]))
    fetch_images([{"kind": "Pod", "spec": {"containers": [{"name": "a", "image": name}]}}], {})
    assert f"image {name}: pulled from {REGISTRY}" in capsys.readouterr().err
    engine.docker("image", "rm", name)


def test_the_id_that_is_printed_is_the_id_that_docker_shows(engine, store, capsys):
    build(engine, "shown:1", "1")
    fetch_images([{"kind": "Pod", "spec": {"containers": [{"name": "a", "image": "shown:1"}]}}], {})
    assert f"({engine.docker('images', '--quiet', 'shown:1')})" in capsys.readouterr().err


def test_the_output_of_docker_save_is_loaded(engine, store, tmp_path):
    build(engine, "saved:1", "1")
    engine.docker("save", "--output", tmp_path / "image.tar", "saved:1")
    result = CliRunner().invoke(main, ["images", "load"], (tmp_path / "image.tar").read_bytes())
    assert result.output == "loaded docker.io/library/saved:1\n"
    assert fetched(store, "saved:1") == ("from `images load`", "1")


def test_one_image_in_docker_and_podman_is_used_but_two_are_refused(engine, podman, store):
    build(engine, name := f"{REGISTRY}/both:1", "1")
    engine.docker("push", name)
    podman("pull", "--quiet", "--tls-verify=false", name)
    assert fetched(store, name)[1] == "1"
    build(engine, name, "1", "--build-arg", "MODE=same-layers")
    with pytest.raises(BadImage, match=f"has another image named {name}"):
        fetched(store, name)
    engine.docker("image", "rm", name)
    store.remove(name)
    assert fetched(store, name) == ("copied from podman", "1")


def test_doctor_copies_an_image_from_each_engine(engine, podman, store, tmp_path, monkeypatch):
    def doctor():
        return subprocess.check_output([sys.executable, "-m", "kube_actors", "doctor"], text=True)

    build(engine, "checked:1", "1")
    version = engine.docker("version", "--format", "{{.Server.Version}}")
    output = doctor()
    assert f"yes  docker answers: version {version}\nyes  images from docker: copied " in output
    assert "?    images from podman: no copy was tried" in output
    (tmp_path / "root.tar").write_bytes(tar(("a", b"1")))
    podman("import", "--quiet", "root.tar", "checked:1")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")
    output = doctor()
    assert "no   docker answers: docker failed: Cannot connect to the Docker daemon" in output
    assert "yes  images from podman: copied " in output
    assert not store.directory.exists()


def test_an_identity_token_from_docker_login_is_used_as_docker_uses_it(engine, store, serve):
    (content := Content()).image()

    def respond(request):
        """Like Azure's registry, it gives an identity token at the login, and wants that back."""
        if request.path.startswith("/token"):
            is_known = dict(parse_qsl(request.body)).get("refresh_token") == "identity"
            token = "pull" if is_known else "anonymous"
            answer = {"access_token": token, "refresh_token": "identity"}
            return 200, {}, json.dumps(answer).encode()
        authorization = request.headers["authorization"]
        if request.path == "/v2/" and authorization:
            return 200, {}, b"{}"
        if authorization == "Bearer pull":
            return content.respond(request) if "/app/" in request.path else (404, {}, b"")
        challenge = f'Bearer realm="http://{server.host}/token",service="registry"'
        return 401, {"WWW-Authenticate": challenge}, b""

    def first_token_request():
        request = next(each for each in server.requests if each.path.startswith("/token"))
        server.requests.clear()
        form = dict(parse_qsl(request.body))
        return request.command, *map(form.get, ("grant_type", "refresh_token", "service"))

    server = serve(respond)
    engine.docker("login", "--username", "ann", "--password-stdin", server.host, stdin="made-up")
    server.requests.clear()
    subprocess.run(["docker", "pull", f"{server.host}/absent:1"], check=False)
    by_docker = first_token_request()
    assert Fetch(store, f"{server.host}/app:1").from_registry() == f"pulled from {server.host}"
    assert first_token_request() == by_docker == ("POST", "refresh_token", "identity", "registry")
