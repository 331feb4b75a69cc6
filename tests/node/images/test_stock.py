"""Which images are stock servers, and which of the machine's programs they run."""

import os
import platform
from pathlib import Path

import pytest

from kube_actors.node.images import Catalogue, Image
from kube_actors.node.images.stock import for_mounts, locate, programs, server_for
from kube_actors.node.images.stock.static_server import read_site


@pytest.mark.parametrize(
    ("image", "entries", "expected"),
    [
        ("postgres:16-alpine", (), "postgres"),
        ("docker.io/library/redis@sha256:12", (), "redis"),
        ("public.ecr.aws/docker/library/nginx:1", (), "nginx"),
        ("valkey/valkey:8", (), "valkey"),
        ("bitnami/redis", (), None),
        ("registry.example/redis", (), None),
        ("redis:7", ("redis",), None),
        ("redis:7", ("*",), None),
        ("redis:7", ("redis:6",), "redis"),
    ],
)
def test_only_an_official_image_without_an_entry_is_a_stock_server(
    image: str, entries: tuple[str, ...], expected: str | None
) -> None:
    server = Catalogue().with_images(dict.fromkeys(entries, ("true",))).stock_server(image)
    assert (server and server.name) == expected


def test_the_tag_decides_the_user_and_the_data_path_of_postgres() -> None:
    old, new = server_for("postgres", "17.2"), server_for("postgres", "18-alpine")
    assert (old.uid, old.env["PGDATA"]) == (999, "/var/lib/postgresql/data")
    assert (new.uid, new.env["PGDATA"]) == (70, "/var/lib/postgresql/18/docker")


@pytest.mark.parametrize(
    ("image", "mount", "data"),
    [
        ("postgres", "/var/lib/postgresql", "18/docker"),
        ("postgres:alpine3.22", "/var/lib/postgresql", "18/docker"),
        ("postgres@sha256:12", "/var/lib/postgresql/database", "18/docker"),
        ("postgres:bookworm", "/var/lib/postgresql/data/", "data"),
        ("postgres:18", "/var/lib/postgresql/data", "18/docker"),
    ],
)
def test_postgres_without_a_version_is_18_unless_a_volume_is_in_the_old_place(
    image: str, mount: str, data: str
) -> None:
    server = Catalogue().stock_server(image)
    assert server is not None
    assert for_mounts(server, [mount]).env["PGDATA"] == f"/var/lib/postgresql/{data}"


@pytest.mark.skipif(os.name != "posix", reason="it needs a shell")
@pytest.mark.parametrize(
    ("image", "ending"),
    [
        ("redis:8.8", "redis-server (version 7.0.15, not 8.8)"),
        ("redis:7.0.1-alpine", "redis-server (version 7.0.15, not 7.0.1)"),
        ("redis:7.0-alpine3.20", "redis-server"),
        ("redis", "redis-server (version 7.0.15)"),
        ("mine", "programs (version 7.0.15, not 6)"),
        ("python:2.7-slim", f"programs (version {platform.python_version()}, not 2.7)"),
        ("python:3", "programs"),
    ],
)
def test_the_event_names_a_version_that_is_not_the_tags(
    image: str, ending: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "redis-server").write_text("#!/bin/sh\necho Redis server v=7.0.15 jemalloc-5.3.0")
    (tmp_path / "redis-server").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    catalogue = Catalogue().with_images({"mine": Image(base="redis:6")})
    assert catalogue.substitution(image).endswith(ending)


def test_only_postgres_images_from_before_2020_start_without_a_password() -> None:
    tags = ("9.6.16", "9.6.17", "10.0-alpine", "10.17", "10", "12.1", "13.0")
    trusting = [
        tag for tag in tags if "KUBE_ACTORS_PASSWORD_OPTIONAL" in server_for("postgres", tag).env
    ]
    assert trusting == ["9.6.16", "10.0-alpine", "12.1"]


@pytest.mark.parametrize(("tag", "expected"), [("9.6", "9.6"), ("13", "15"), ("latest", "15")])
def test_postgres_is_the_tags_version_or_else_the_newest(
    tag: str, expected: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for version in ("9.6", "15"):
        (tmp_path / version / "bin").mkdir(parents=True)
        (tmp_path / version / "bin/postgres").touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(programs, "SYSTEM_DIRECTORIES", ())
    monkeypatch.setattr(programs, "POSTGRES_DIRECTORIES", (f"{tmp_path}/*/bin",))
    assert locate(server_for("postgres", tag)) == tmp_path.resolve() / expected / "bin/postgres"
    assert locate(server_for("redis", tag)) is None


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", ("", 80, "/usr/share/nginx/html", [])),
        ("# listen 1;\nserver{listen [::]:81 ssl;root '/a';}", ("::", 81, "/a", [])),
        (
            "listen unix:/a; listen *:82;\n location / { proxy_pass http://a; }",
            ("", 82, "/usr/share/nginx/html", ["proxy_pass"]),
        ),
    ],
)
def test_the_built_in_server_takes_the_port_and_root_and_names_what_it_ignores(
    text: str, expected: tuple[object, ...]
) -> None:
    assert read_site(text) == expected
