"""Images come from a local engine, the store or a registry, with the user's own login."""

import base64
import json
import os
import shutil
import threading
from contextlib import ExitStack, closing
from types import SimpleNamespace

import anyio
import click
import pytest
from click.testing import CliRunner

from kube_actors import Cluster
from kube_actors.cli import main
from kube_actors.cli.image_notices import TransferLines
from kube_actors.cli.pod_programs import fetch_images
from kube_actors.node.images import (
    ARCHITECTURE,
    BadImage,
    Catalogue,
    Fetch,
    ImagePolicy,
    Transfer,
    load,
    observing_transfers,
)
from kube_actors.node.images.docker_login import own_logins
from kube_actors.node.runtimes import ImageSpec, ImageState, SandboxState
from kube_actors.node.runtimes.process.pod import ProcessPod
from kube_actors.node.runtimes.process.pulls import Pulls
from tests.node.images.mock_registry import Content
from tests.node.real.archives import digest, layout, saved, tar

ENGINE = """#!/bin/sh
echo "$1" >> "$0.calls"
[ "$1" != save ] || exec /bin/cat "$0.tar"
[ ! -e "$0.json" ] || exec /bin/cat "$0.json"
echo "Error: No such image: $4" >&2
exit 1
"""
"""A Docker or Podman for the decisions among sources. test_docker_engine.py has the real ones."""
ADVICE = f"build or pull it with --platform linux/{ARCHITECTURE}"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in ("DOCKER_CONFIG", "REGISTRY_AUTH_FILE", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delenv("CONTAINERS_REGISTRIES_CONF", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    return tmp_path


def program(path, text):
    path.write_text(text)
    path.chmod(0o755)


def build(home, engine, text, tag="shop:dev", year=2020, **said):
    program(home / engine, ENGINE)
    saved(home / f"{engine}.tar", layout("x:1", tar(("a", text))))
    said = {"Id": digest(text), "RepoTags": [tag], "Architecture": ARCHITECTURE} | said
    said["Created"] = f"{year}-01-01T00:00:00.123456789Z"
    (home / f"{engine}.json").write_text(json.dumps([said]))


def fetched(store, name="shop:dev", *, is_moving=False):
    origin = Fetch(store, name).from_anywhere("Always" if is_moving else "IfNotPresent")
    with closing(store.open(name)) as image:
        return origin, image.find("a").read_bytes()


def test_an_image_is_copied_again_only_when_it_has_changed(store, home):
    build(home, "docker", b"1")
    assert fetched(store) == ("copied from docker", b"1")
    assert fetched(store) == ("from docker, unchanged", b"1")
    build(home, "docker", b"2")
    assert fetched(store) == ("copied from docker", b"2")
    assert (home / "docker.calls").read_text().split().count("save") == 2


@pytest.mark.parametrize(
    ("said", "problems"),
    [
        ({"tag": "quay.example/other/shop:dev"}, []),
        ({"Architecture": "s390x"}, [f"podman has shop:dev only for linux/s390x; {ADVICE}"]),
    ],
)
def test_another_image_of_an_engine_is_not_taken(store, home, said, problems):
    build(home, "podman", b"1", **said)
    fetch = Fetch(store, "shop:dev")
    assert (fetch.without_registry(), fetch.problems) == ("", problems)


@pytest.mark.parametrize(("year", "text"), [(2020, b"loaded"), (2999, b"built")])
def test_a_loaded_image_stays_until_an_engine_has_a_newer_one(store, home, year, text):
    load(store, saved(home / "file", layout("shop:dev", tar(("a", b"loaded")))))
    build(home, "docker", b"built", year=year)
    assert fetched(store)[1] == text


def test_a_pull_has_the_users_login_and_only_a_moving_tag_is_asked_for_again(store, home, serve):
    (content := Content()).image(b"1")

    def respond(request):
        if request.headers["authorization"] == "Basic YW5uOnB3":
            return content.respond(request)
        return 401, {"WWW-Authenticate": "Basic"}, b""

    server = serve(respond)
    program(home / "docker", "#!/bin/sh\necho 'permission denied on the socket' >&2; exit 1")
    name = f"{server.host}/app:1"
    with pytest.raises(BadImage, match=r"401.*docker failed: permission denied on the socket"):
        fetched(store, name)
    configure(home, auths={server.host: {"auth": "YW5uOnB3"}})
    shown = []
    Fetch(store, name, meter=lambda *pair: shown.append(pair)).from_registry()
    assert shown[-1][0] == shown[-1][1] > 0
    content.image(b"2")
    assert fetched(store, name) == ("from the image store", b"1")
    assert fetched(store, name, is_moving=True) == (f"pulled from {server.host}", b"2")
    server.handler = lambda request: (404, {}, b"")
    assert "since the pull failed" in fetched(store, name, is_moving=True)[0]


def configure(home, path=".docker/config.json", **config):
    (home / path).parent.mkdir(parents=True, exist_ok=True)
    (home / path).write_text(json.dumps(config))


HUB = "https://index.docker.io/v1/"
HELPER = """#!/bin/sh
read -r server
case $server in
  token.example) echo '{"Username": "<token>", "Secret": "t"}';;
  none.example) echo 'credentials not found in native keychain'; exit 1;;
  *) echo "{\\"Username\\": \\"${0##*-}\\", \\"Secret\\": \\"$server\\"}";;
esac
"""


@pytest.mark.parametrize(
    ("image", "config", "logins"),
    [
        ("nginx", {"auths": {HUB: {"auth": base64.b64encode(b"a:b:c").decode()}}}, ["a:b:c"]),
        ("r.example/x", {"auths": {HUB: {"username": "a", "password": "b"}}}, []),
        ("r.example/x", {"auths": {"r.example": {"auth": "MDo=", "identitytoken": "t"}}}, [":t"]),
        ("r.example/x", {"auths": {"https://r.example/api/": {"auth": "YTpi"}}}, ["a:b"]),
        ("r.example/x", {"auths": {"r.example/team": {"auth": "YTpi"}}}, []),
        ("nginx", {"auths": {"registry-1.docker.io": {"auth": "YTpi"}}}, ["a:b"]),
        ("nginx", {"auths": {HUB: {}}, "credsStore": "all"}, [f"all:{HUB}"]),
        (
            "r.example/x",
            {"credsStore": "all", "credHelpers": {"r.example": "one"}},
            ["one:r.example"],
        ),
        ("nginx", {"credHelpers": {"docker.io": "one"}}, ["one:docker.io"]),
        ("token.example/x", {"credsStore": "all"}, [":t"]),
        ("none.example/x", {"credsStore": "all"}, []),
    ],
)
@pytest.mark.parametrize("path", [".docker/config.json", ".config/containers/auth.json"])
def test_logins_are_found_as_docker_finds_them(home, path, image, config, logins):
    for name in ("all", "one"):
        program(home / f"docker-credential-{name}", HELPER)
    configure(home, path, **config)
    assert own_logins(image) == (logins, [])


def auths(key, login):
    return {key: {"auth": base64.b64encode(login.encode()).decode()}}


def test_docker_auth_config_is_tried_before_the_files(home, monkeypatch):
    configure(home, auths=auths("r.example", "file:1"))
    configure(home, ".dockercfg", **auths("r.example", "legacy:1"))
    monkeypatch.setenv("DOCKER_AUTH_CONFIG", json.dumps({"auths": auths("r.example", "env:1")}))
    assert own_logins("r.example/x") == (["env:1", "file:1", "legacy:1"], [])


@pytest.mark.parametrize("text", ["secret", '"secret"', '["secret"]', '{"auths": ["secret"]}'])
def test_a_bad_docker_auth_config_is_named_but_not_shown(home, monkeypatch, text):
    configure(home, auths=auths("r.example", "file:1"))
    monkeypatch.setenv("DOCKER_AUTH_CONFIG", text)
    logins, (problem,) = own_logins("r.example/x")
    assert logins == ["file:1"]
    assert "$DOCKER_AUTH_CONFIG" in problem
    assert "secret" not in problem


@pytest.mark.linux("Podman's runtime directory")
@pytest.mark.parametrize("prefix", ["podman-run", "storage-run", "containers-user"])
def test_a_login_in_tmp_counts_only_in_a_directory_of_the_user(home, monkeypatch, prefix):
    uid = os.getuid()
    configure(home, f"{prefix}-{uid}/containers/auth.json", auths=auths("r.example", "ann:1"))
    assert own_logins("r.example/x") == (["ann:1"], [])
    configure(home, f"{prefix}-{uid + 1}/containers/auth.json", auths=auths("r.example", "bob:1"))
    monkeypatch.setattr(os, "getuid", lambda: uid + 1)
    monkeypatch.setattr(os, "geteuid", lambda: uid + 1)
    assert own_logins("r.example/x") == ([], [])


@pytest.mark.parametrize(("text", "problem"), [("{", "line 1"), ('{"credsStore": "gone"}', "PATH")])
def test_an_unusable_login_is_named(home, text, problem):
    configure(home)
    (home / ".docker/config.json").write_text(text)
    logins, (found,) = own_logins("nginx")
    assert (logins, "config.json" in found, problem in found) == ([], True, True)


@pytest.mark.parametrize(
    ("arguments", "is_local"),
    [
        *(({"listen": each}, True) for each in (None, "127.0.0.1:0", "localhost:0", "[::1]:0")),
        *(({"listen": each}, False) for each in ("0.0.0.0:0", "[::]:0", ":0", "host.example:0")),
        ({"listen": "0.0.0.0:0", "local_images": True}, True),
        ({"local_images": False}, False),
    ],
)
def test_a_cluster_that_others_can_reach_lends_nothing_unasked(arguments, is_local):
    assert Cluster(runtime="simulated", **arguments).config.image_policy.is_local == is_local


@pytest.mark.parametrize("is_local", [True, False])
def test_what_one_cluster_took_from_an_engine_reaches_no_public_one(store, home, is_local):
    build(home, "docker", b"1")
    fetched(store)
    pulls = Pulls(Catalogue(), ImagePolicy(is_local), by_default=True)
    pod = ProcessPod(None, SimpleNamespace(state=None), None, "runc", home)
    state = pulls.status(pod, ImageSpec("shop:dev")).state
    pod.release()
    assert state is (ImageState.PRESENT if is_local else ImageState.ABSENT)


def test_a_build_after_a_load_wins_whatever_its_date(store, home):
    build(home, "podman", b"1", "localhost/shop:dev")
    assert fetched(store)[1] == b"1"
    archive = saved(home / "file", layout("localhost/shop:dev", tar(("a", b"loaded"))))
    assert CliRunner().invoke(main, ["images", "load", str(archive)]).exit_code == 0
    assert fetched(store) == ("from `images load`", b"loaded")
    build(home, "podman", b"2", "localhost/shop:dev", 1970)
    assert fetched(store) == ("copied from podman", b"2")


def build_with_podman(home, text, tag, first=""):
    """Like Podman, it knows an image only by its full name, or by the end of that."""
    build(home, "podman", text, tag)
    known = (
        f'case /{tag} in */"$4") ;; *) [ $1 = save ] || {{ echo image not known; exit 1; }} esac'
    )
    program(home / "podman", ENGINE.replace("\n", f"\n{first}\n{known}\n", 1))


@pytest.mark.parametrize(
    ("tag", "names"),
    [
        ("localhost/acme/shop:dev", "acme/shop:dev docker.io/acme/shop:dev"),
        ("localhost/shop:latest", "shop library/shop docker.io/shop docker.io/library/shop:latest"),
        ("localhost/library/shop:dev", "shop:dev library/shop:dev"),
        ("docker.io/acme/shop:dev", "index.docker.io/acme/shop:dev acme/shop:dev"),
    ],
)
def test_every_spelling_of_a_name_gets_the_latest_build(store, home, tag, names):
    for name in names.split():
        build_with_podman(home, name.encode(), tag)
        assert Fetch(store, name).without_registry() == "copied from podman"
        assert fetched(store, name)[1] == name.encode()


@pytest.mark.linux("namespaces")
@pytest.mark.parametrize(
    "error",
    [
        "newuidmap: write to uid_map failed: Operation not permitted",
        "mkdir /var/lib/containers/storage: permission denied",
    ],
)
def test_podman_gets_a_namespace_where_it_cannot_make_one(store, home, monkeypatch, error):
    monkeypatch.setattr(os, "geteuid", lambda: 1234)
    program(home / "unshare", '#!/bin/sh\nshift 3; exec /usr/bin/env "$@"')
    refusal = f'[ "$_CONTAINERS_ROOTLESS_UID" = 1234 ] || {{ echo "{error}" >&2; exit 125; }}'
    build_with_podman(home, b"1", "localhost/shop:dev", refusal)
    assert Fetch(store, "shop:dev").without_registry() == "copied from podman"


@pytest.fixture(params=["loaded", "in the other engine"])
def unanswered(request, store, home):
    """The image shop:dev, which did not come from the Podman that fails."""
    if request.param == "loaded":
        load(store, saved(home / "file", layout("shop:dev", tar(("a", b"loaded")))))
    else:
        build(home, "docker", b"1")
        fetched(store)
    program(home / "podman", "#!/bin/sh\necho broken >&2; exit 1")


@pytest.mark.parametrize("policy", ["IfNotPresent", "Always"])
@pytest.mark.parametrize("has_older", [False, True])
def test_the_copy_of_an_image_is_not_used_while_its_engine_does_not_answer(
    store, home, policy, has_older
):
    build(home, "docker", b"1")
    fetched(store)
    program(home / "docker", "#!/bin/sh\necho broken >&2; exit 1")
    if has_older:
        build(home, "podman", b"older", year=2019)
    with pytest.raises(BadImage, match="may have been rebuilt since: docker failed: broken"):
        Fetch(store, "shop:dev").from_anywhere(policy)


async def looked_up(home):
    """Return the status of shop:dev on a node, after the node has asked the engines."""
    pulls, done = Pulls(Catalogue(), ImagePolicy(is_local=True), by_default=True), anyio.Event()
    status = SimpleNamespace(state=SandboxState.READY)
    pod = ProcessPod(SimpleNamespace(pod_uid="1"), status, None, "runc", home)
    with ExitStack() as stack:
        stack.callback(pod.release)
        assert pulls.status(pod, ImageSpec("shop:dev")).state is ImageState.PULLING
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(pulls.run, lambda uid: done.set(), float)
            await done.wait()
            tasks.cancel_scope.cancel()
        return pulls.status(pod, ImageSpec("shop:dev"))


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.usefixtures("unanswered")
async def test_an_engine_that_fails_does_not_matter_to_an_image_from_elsewhere(
    store, home, recwarn
):
    status = await looked_up(home)
    assert (status.state, status.message, recwarn.list) == (ImageState.PRESENT, "", [])
    build(home, "docker", b"rebuilt", year=2200)
    assert fetched(store)[1] == b"rebuilt"


@pytest.mark.parametrize(
    ("files", "logins", "problem"),
    [
        ({"registries.conf": '["containers-auth.json", "one"]'}, ["one:docker.io"], ""),
        (
            {"registries.conf": '["x"]', "registries.conf.d/a.conf": '["one"]'},
            ["one:docker.io"],
            "",
        ),
        ({"registries.conf": '["gone", "one"]'}, ["one:docker.io"], "not on the PATH"),
        ({"registries.conf": '"one"'}, [], "not a list"),
    ],
)
def test_podmans_credential_helpers_are_asked(home, files, logins, problem):
    program(home / "docker-credential-one", HELPER)
    (home / ".config/containers/registries.conf.d").mkdir(parents=True)
    for name, helpers in files.items():
        (home / ".config/containers" / name).write_text(f"credential-helpers = {helpers}")
    found, problems = own_logins("nginx")
    assert (found, [problem in each for each in problems]) == (logins, [True] * bool(problem))


def pod_with(name, policy=None):
    container = {"name": "main", "image": name, "imagePullPolicy": policy}
    return {"kind": "Pod", "spec": {"containers": [container]}}


def loaded(store, home, name, text):
    load(store, saved(home / "file", layout(name, tar(("a", text)))))


@pytest.mark.parametrize("is_old_store", [False, True])
def test_loading_a_twin_does_not_freeze_a_pulled_name(store, home, serve, is_old_store):
    content, files = Content(), layout("mine:dev", tar(("a", b"1")))
    content |= {digest(data): data for data in files.values()}
    content["1"] = list(files.values())[2]
    name = f"{serve(content.respond).host}/app:1"
    assert fetched(store, name)[1] == b"1"
    for origins in store.directory.glob("images/*/origins") if is_old_store else ():
        shutil.rmtree(origins)
    load(store, saved(home / "file", files))
    assert len(set(store.names().values())) == 1
    content.image(b"2")
    assert fetched(store, name, is_moving=True)[1] == b"2"
    assert fetched(store, "mine:dev", is_moving=True) == ("from `images load`", b"1")


def test_a_copy_goes_with_the_engines_image(store, home, serve):
    (content := Content()).image(b"published")
    name = f"{serve(content.respond).host}/app:1"
    build(home, "podman", b"built", name)
    assert fetched(store, name)[1] == b"built"
    (home / "podman.json").unlink()
    assert fetched(store, name)[1] == b"published"


@pytest.mark.parametrize("archive", [b"", b"Error", tar(("manifest.json", b'[{"Config": "c"}]'))])
def test_a_failed_copy_never_leads_to_another_version(store, home, serve, archive):
    (content := Content()).image(b"published")
    server = serve(content.respond)
    name = f"{server.host}/app:1"
    build(home, "docker", b"earlier", name)
    assert fetched(store, name)[1] == b"earlier"
    build(home, "docker", b"latest", name)
    (home / "docker.tar").write_bytes(archive)
    with pytest.raises(BadImage, match="pull policy is Never; the copy from docker failed"):
        Fetch(store, name).from_anywhere("Never")
    assert server.requests == []
    for policy in ("IfNotPresent", "IfNotPresent", "Always"):
        with pytest.raises(BadImage, match=r"the copy from docker failed.*another version"):
            Fetch(store, name).from_anywhere(policy)
    build(home, "docker", b"published", name, Id=next(iter(store.manifest_digests(name))))
    (home / "docker.tar").write_bytes(archive)
    assert fetched(store, name)[1] == b"published"


@pytest.mark.anyio
@pytest.mark.real_time
async def test_after_a_failed_copy_a_node_may_pull_but_runs_no_other_version(store, home):
    build(home, "docker", b"1", year=2200)
    (home / "docker.tar").unlink()
    assert (await looked_up(home)).state is ImageState.ABSENT
    loaded(store, home, "shop:dev", b"earlier")
    assert "another version" in (await looked_up(home)).message


def test_a_cancelled_copy_does_not_lead_to_the_registry(store, home):
    build(home, "docker", b"1")
    (given_up := threading.Event()).set()
    with pytest.raises(BadImage, match=r"^copying the image from Docker or Podman was cancelled$"):
        Fetch(store, "shop:dev", given_up).without_registry()


def test_only_a_transfer_that_moves_layers_is_announced(store, home, serve, capsys):
    (content := Content()).image(b"published")
    host = serve(content.respond).host
    build(home, "docker", b"1", Size=2 * 10**6)
    lines = []
    with observing_transfers(TransferLines(lines.append)):
        for name in ("shop:dev", "shop:dev", f"{host}/app:1", f"{host}/app:1"):
            fetched(store, name, is_moving=True)
    build(home, "docker", b"2")
    fetched(store)
    assert lines == [
        "image shop:dev: copying 2 MB from docker",
        "image shop:dev: copied from docker",
        f"image {host}/app:1: pulling 1 MB from {host}",
        f"image {host}/app:1: pulled from {host}",
    ]
    assert capsys.readouterr() == ("", "")


def test_a_large_transfer_gets_a_line_for_each_tenth():
    lines = []
    show = TransferLines(lines.append)
    for megabytes in range(350):
        show(Transfer("big", "copy", "docker", megabytes * 10**6, 10**9))
    show(Transfer("big", "copy", "docker", state="failed"))
    assert lines[1:] == [f"image big: {done} of 1000 MB" for done in (100, 200, 300)]


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("gone", ["docker.json", "docker"])
async def test_a_node_does_not_run_a_copy_of_what_no_engine_has(store, home, gone):
    build(home, "docker", b"1")
    fetched(store)
    (home / gone).unlink()
    assert (await looked_up(home)).state is ImageState.ABSENT


def test_a_name_that_podman_resolves_past_a_local_build_is_refused(store, home):
    build(home, "pulled", b"pulled", "docker.io/library/shop:dev", 2021)
    build(home, "tagged", b"tagged", "localhost/shop:dev", 2020)
    program(
        home / "podman",
        f"""#!/bin/sh
        case $2$4 in
          *docker.io/*|{digest(b"pulled")}) exec {home}/pulled "$@";;
          *localhost/library/*) echo image not known; exit 1;;
        esac
        exec {home}/tagged "$@"
        """,
    )
    assert fetched(store)[1] == b"tagged"
    with pytest.raises(BadImage, match="different image named localhost/shop:dev; use that full"):
        fetched(store, "docker.io/library/shop:dev")


def test_an_image_on_which_two_engines_disagree_is_refused(store, home):
    build(home, "docker", b"1", year=2021)
    build(home, "podman", b"2", "localhost/shop:dev")
    with pytest.raises(ValueError, match="podman has another image named shop:dev than docker"):
        fetch_images([pod_with("shop:dev")], {})
    loaded(store, home, "shop:dev", b"loaded")
    assert fetched(store)[1] == b"loaded"


@pytest.mark.parametrize("others", [[], ["Always"], ["IfNotPresent"]])
def test_a_command_pulls_nothing_for_a_pod_whose_policy_is_never(store, serve, others):
    (content := Content()).image(b"1")
    server = serve(content.respond)
    pods = [pod_with(f"{server.host}/app:1", policy) for policy in (*others, "Never")]
    with pytest.raises(ValueError, match="its pull policy is Never"):
        fetch_images(pods, {})
    assert server.requests == []


@pytest.mark.parametrize("is_volume", [False, True])
def test_a_command_keeps_the_image_that_it_has_printed(store, home, is_volume):
    loaded(store, home, "shop:dev", b"1")
    mounting = {"kind": "Pod", "spec": {"volumes": [{"image": {"reference": "shop:dev"}}]}}
    with click.Context(main):
        policy = fetch_images([mounting if is_volume else pod_with("shop:dev")], {})
        loaded(store, home, "shop:dev", b"2")
        pod = ProcessPod(None, SimpleNamespace(state=None), None, "runc", home)
        Pulls(Catalogue(), policy, by_default=True).status(pod, ImageSpec("shop:dev"))
        text = pod.stored("shop:dev").find("a").read_bytes()
        pod.release()
    assert (text, len(list(store.directory.glob("images/*")))) == (b"1", 1)


@pytest.mark.parametrize(
    ("given", "left"),
    [
        ("docker.io/library/shop:1", ["localhost/shop:1"]),
        ("docker.io/library/shop:1 docker.io/library/shop:1", ["localhost/shop:1"]),
        ("localhost/shop:1 localhost/shop:1", ["docker.io/library/shop:1"]),
        ("shop:1", ["localhost/shop:1"]),
        ("shop:1 shop:1", []),
        ("ID", ["docker.io/library/shop:1"]),
    ],
)
def test_remove_takes_only_what_was_named(store, home, given, left):
    loaded(store, home, "shop:1", b"1")
    loaded(store, home, "localhost/shop:1", b"2")
    for name in given.replace("ID", store.names()["localhost/shop:1"][:19]).split():
        CliRunner().invoke(main, ["images", "remove", name])
    assert list(store.names()) == left
