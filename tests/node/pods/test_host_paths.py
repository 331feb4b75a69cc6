"""A node's file system: which files of the machine a host path leads to."""

import io
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from kube_actors.node import ExtraMount
from kube_actors.node.pods.host_paths import NodeFileSystem

pytestmark = pytest.mark.linux("real pods")


@pytest.fixture
def machine(tmp_path: Path) -> Path:
    """A directory of the user's, with one file."""
    (directory := tmp_path / "machine").mkdir()
    (directory / "file").write_text("the user's")
    return directory


def open_node(tmp_path: Path, *extra_mounts: str) -> NodeFileSystem:
    return NodeFileSystem(
        "n", "10.0.0.7", tmp_path / "host", [*map(ExtraMount.parse, extra_mounts)]
    )


def mounted(
    node: NodeFileSystem, path: object, kind: str = "", sub_path: str = ""
) -> dict[str, tuple[Path, bool]]:
    """Mount a host path at /v; return each mount's source, and whether it is read-only."""
    node.prepare({"path": str(path), "type": kind})
    mounts = node.mounts(str(path), sub_path, "/v", read_only=False, propagation="None")
    return {each.container_path: (each.host_path, each.read_only) for each in mounts}


@pytest.mark.parametrize("form", ["{}", "{}/", "/..{}", "/../../../../../../..{}", "/mnt/..{}"])
def test_a_path_that_the_machine_has_is_an_empty_directory_of_the_node(tmp_path, machine, form):
    place = tmp_path / "host" / machine.relative_to("/")
    assert mounted(open_node(tmp_path), form.format(machine)) == {"/v": (place, False)}
    assert list(place.iterdir()) == []


@pytest.mark.parametrize("form", ["{}", "../../../../../../../..{}"])
def test_a_symbolic_link_that_a_pod_has_made_stays_on_the_node(tmp_path, machine, form):
    node = open_node(tmp_path)
    (mounted(node, "/data")["/v"][0] / "link").symlink_to(form.format(machine))
    assert mounted(node, "/data/link/new") == mounted(node, machine / "new")
    assert list(machine.iterdir()) == [machine / "file"]
    with pytest.raises(OSError, match="must stay inside the volume"):
        mounted(node, "/data", sub_path="link")


def test_a_loop_of_symbolic_links_is_an_error(tmp_path):
    node = open_node(tmp_path)
    (mounted(node, "/data")["/v"][0] / "loop").symlink_to("/data/loop")
    with pytest.raises(OSError, match="symbolic links"):
        mounted(node, "/data/loop")


@pytest.mark.parametrize(("name", "kind"), [("", "Directory"), ("file", "File")])
def test_a_type_is_checked_on_the_node_and_not_on_the_machine(tmp_path, machine, name, kind):
    with pytest.raises(OSError, match=f"type check failed: {machine / name} is not a"):
        mounted(open_node(tmp_path), machine / name, kind)


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        ("/var/log", "Directory"),
        ("/var/lib/kubelet/pods", "Directory"),
        ("/var/run", "Directory"),
        ("/proc", "Directory"),
        ("/etc/localtime", "File"),
        ("/etc/machine-id", "File"),
        ("/etc/resolv.conf", "File"),
    ],
)
def test_a_node_has_its_own_copy_of_what_charts_mount(tmp_path, path, kind):
    assert mounted(open_node(tmp_path), path, kind)["/v"][0].is_relative_to(tmp_path / "host")


def test_the_hosts_file_of_a_node_names_it(tmp_path):
    hosts = mounted(open_node(tmp_path), "/etc/hosts", "FileOrCreate")["/v"][0].read_text()
    assert {"127.0.0.1\tlocalhost", "10.0.0.7\tn"} <= set(hosts.splitlines())


def test_a_node_is_in_utc(tmp_path):
    content = mounted(open_node(tmp_path), "/etc/localtime")["/v"][0].read_bytes()
    assert ZoneInfo.from_file(io.BytesIO(content)).tzname(None) == "UTC"


def test_the_root_of_a_node_shows_only_read_only_kernel_files_of_the_machine(tmp_path):
    mounts = mounted(open_node(tmp_path), "/")
    assert mounts.pop("/v") == (tmp_path / "host", False)
    assert mounts.pop("/v/sys") == (Path("/sys"), True)
    for source, is_read_only in mounts.values():
        assert (source.parts[1] in ("dev", "proc"), source.is_dir(), is_read_only) == (
            True,
            False,
            True,
        )


def test_an_extra_mount_is_reached_from_above_from_below_and_through_a_link(tmp_path, machine):
    node = open_node(tmp_path, f"{machine}:/var/run/app")
    assert mounted(node, "/run/app/file", "File") == {"/v": (machine / "file", False)}
    assert mounted(node, "/var/run")["/v/app"] == (machine, False)
    assert mounted(node, "/run", sub_path="app/file") == {"/v": (machine / "file", False)}
    assert mounted(node, "/run/app/..")["/v"][0] == tmp_path / "host/run"


def test_a_link_in_an_extra_mount_leads_to_no_other_file_of_the_machine(tmp_path, machine):
    (machine / "up").symlink_to("..")
    node = open_node(tmp_path, f"{machine}:/mnt/app")
    assert mounted(node, "/mnt/app/up") == mounted(node, "/mnt")


@pytest.mark.parametrize(("path", "sub_path"), [("/app/new", ""), ("/app", "new")])
def test_nothing_is_created_in_a_read_only_extra_mount(tmp_path, machine, path, sub_path):
    node = open_node(tmp_path, f"{machine}:/app:ro")
    assert mounted(node, "/app") == {"/v": (machine, True)}
    with pytest.raises(OSError, match="Read-only"):
        mounted(node, path, sub_path=sub_path)
    assert list(machine.iterdir()) == [machine / "file"]


def test_stored_objects_of_earlier_versions_find_their_files(tmp_path):
    (tmp_path / "host/data").mkdir(parents=True)
    node = open_node(tmp_path)
    assert mounted(node, "/.kube-actors/node/data") == {"/v": (tmp_path / "host/data", False)}
    assert mounted(node, "/etc/localtime", "File")
