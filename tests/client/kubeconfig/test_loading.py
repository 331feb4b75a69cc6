"""Which cluster and user a set of kubeconfig files selects, and what is wrong with them."""

import json
import os
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kube_actors.client.kubeconfig import BadKubeconfig, Credentials, MissingKubeconfig, load_config
from kube_actors.client.kubeconfig.proxies import proxy_from_environment

V1 = "client.authentication.k8s.io/v1"
EXEC = {"apiVersion": V1, "command": "login"}


def config(name: str, cluster: Any = (), user: Any = (), **context: str) -> dict[str, Any]:
    return {
        "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": name, **context}}],
        "clusters": [{"name": name, "cluster": {"server": f"https://{name}", **dict(cluster)}}],
        "users": [{"name": name, "user": dict(user)}],
    }


def write(name: str, content: Any) -> str:
    Path(name).parent.mkdir(exist_ok=True)
    text = content if isinstance(content, str) else yaml.safe_dump(content, sort_keys=False)
    Path(name).write_text(text)
    return name


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in list(os.environ):
        if name.startswith(("KUBE", "POD_")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    write(".kube/config", config("home"))


@pytest.mark.parametrize(
    ("listed", "context", "server"),
    [
        ("", "", "home"),
        (":a", "", "a"),
        ("absent::a:a", "", "a"),
        ("a:b", "", "a"),
        ("a:b", "b", "b"),
        ("empty:unset:b", "", "b"),
        ("switch:a:b", "", "b"),
        ("shadow:a", "", "shadow"),
        ("a:shadow", "", "a"),
    ],
)
def test_files_are_merged_and_the_first_wins(
    monkeypatch: pytest.MonkeyPatch, listed: str, context: str, server: str
) -> None:
    write("a", config("a", {"tls-server-name": "a"}))
    write("b", config("b"))
    write("empty", "# nothing yet\n")
    write("unset", config("unset") | {"current-context": "", "users": None})
    write("switch", {"current-context": "b"})
    write("shadow", {"clusters": [{"name": "a", "cluster": {"server": "https://shadow"}}]})
    monkeypatch.setenv("KUBECONFIG", listed.replace(":", os.pathsep))
    found = load_config(context=context)
    assert (found.server, found.server_name) == (f"https://{server}", server)


@pytest.mark.parametrize("listed", ["absent", os.pathsep])
def test_missing_files_never_fall_back_to_the_default(
    monkeypatch: pytest.MonkeyPatch, listed: str
) -> None:
    monkeypatch.setenv("KUBECONFIG", listed)
    with pytest.raises(MissingKubeconfig, match=r"from \$KUBECONFIG"):
        load_config()


def test_an_explicit_file_is_the_only_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", write("b", config("b")))
    assert load_config(write("a", config("a", namespace="shop"))).namespace == "shop"
    with pytest.raises(BadKubeconfig, match=r"a: context 'b' does not exist \(defined: 'a'\)"):
        load_config("a", "b")
    with pytest.raises(MissingKubeconfig):
        load_config("absent")


def test_a_broken_file_fails_the_merge_even_if_it_is_not_needed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv(
        "KUBECONFIG", write("a", config("a")) + os.pathsep + write("b", "a: b\n c: d")
    )
    with pytest.raises(BadKubeconfig, match=r"^b, line 2"):
        load_config()


def test_paths_are_relative_to_the_file_that_has_the_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    whole = config("a", user={"tokenFile": "token", "token": "inline"})
    users = write("users/config", {"users": whole.pop("users")})
    monkeypatch.setenv("KUBECONFIG", write("a", whole) + os.pathsep + users)
    credentials = Credentials(load_config())
    token = Path("users/token").absolute()
    monkeypatch.chdir(".kube")
    seen = [credentials.headers()]
    for text in ("first\n", "second", ""):
        token.write_text(text)
        seen.append(credentials.headers())
    assert [each[0][1] for each in seen] == [
        f"Bearer {each}" for each in ("inline", "first", "second", "second")
    ]


def test_a_pod_uses_its_account_only_when_nothing_else_is_selected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "kube_actors.client.kubeconfig.loading.SERVICE_ACCOUNT", tmp_path / "account"
    )
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "fd00::1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "443")
    write("account/token", "t")
    write("account/namespace", "shop\n")
    assert load_config().server == "https://home"
    Path(".kube/config").unlink()
    found = load_config()
    assert (found.server, found.namespace) == ("https://[fd00::1]:443", "shop")
    assert Credentials(found).headers() == [("authorization", "Bearer t")]
    selections: list[dict[str, Any]] = [{"context": "a"}, {"path": "a"}, {"in_cluster": False}]
    for selection in selections:
        with pytest.raises(MissingKubeconfig):
            load_config(**selection)


@pytest.mark.parametrize(
    ("server", "user", "headers"),
    [
        ("https://a", {}, []),
        ("https://a", {"username": "u", "password": "p"}, [("authorization", "Basic dTpw")]),
        ("https://a", {"token": "t", "exec": EXEC}, [("authorization", "Bearer t")]),
        ("http://a", {"token": "t"}, [("authorization", "Bearer t")]),
        ("a:8080", {"token": "t", "as": "u"}, [("impersonate-user", "u")]),
        ("a:8080", {"exec": EXEC}, []),
        (
            "https://a",
            {"as": "u", "as-uid": "1", "as-groups": ["g", "h"], "as-user-extra": {"a/b": ["c"]}},
            [
                ("impersonate-user", "u"),
                ("impersonate-uid", "1"),
                ("impersonate-group", "g"),
                ("impersonate-group", "h"),
                ("impersonate-extra-a%2Fb", "c"),
            ],
        ),
    ],
)
def test_a_user_becomes_headers(server: str, user: Any, headers: Any) -> None:
    credentials = Credentials(load_config(write("a", config("a", {"server": server}, user))))
    assert (credentials.headers(), credentials.plugin_due(0)) == (headers, None)


@pytest.mark.parametrize(
    ("cluster", "user", "error"),
    [
        ({"server": None}, {}, "line 9: cluster 'a': no server"),
        ({"server": "ftp://a"}, {}, "line 10: .*not a valid URL"),
        ({"server": "https://a:port"}, {}, "line 10: .*not a valid URL"),
        ({"server": "a/prefix"}, {}, "line 10: .*not a valid URL"),
        ({"proxy-url": "ftp://u:SECRET@a"}, {}, "line 11: .*socks5://"),
        ({"insecure-skip-tls-verify": "true"}, {}, "line 11: .*must be true or false"),
        ({"certificate-authority": "absent"}, {}, "line 11: .*unable to read"),
        ({"certificate-authority": os.devnull}, {}, "line 11: .*no certificate"),
        ({"certificate-authority-data": "DATA+OMITTED!"}, {}, "line 11: .*not valid base64"),
        ({"certificate-authority-data": "YQ=="}, {}, "line 11: .*no certificate"),
        ({"certificate-authority-data": "YQ==", "certificate-authority": "a"}, {}, "both"),
        ({"certificate-authority-data": "YQ==", "insecure-skip-tls-verify": True}, {}, "exclusive"),
        ({}, {"token": ["SECRET"]}, r"line 14: users\[0\].user.token must be a string"),
        ({}, {"token": "SECRET\nx: y"}, "line 14: .*line break"),
        ({}, {"token": "SECRET", "username": "u"}, "more than one authentication method"),
        ({}, {"tokenFile": "absent"}, "line 14: .*unable to read tokenFile"),
        ({}, {"client-certificate-data": "YQ=="}, "needs client-key"),
        ({}, {"client-certificate-data": "YQ==", "client-key-data": "YQ=="}, "not a matching"),
        ({}, {"as-groups": ["g"]}, "line 14: .*needs `as`"),
        ({}, {"as": "u\r\nx: y"}, "control character"),
        ({}, {"auth-provider": {"name": "gcp"}}, "line 14: .*use an exec plugin"),
        ({}, {"exec": {"apiVersion": V1}}, "needs a command"),
        ({}, {"exec": EXEC | {"apiVersion": f"{V1}alpha1"}}, "line 15: .*apiVersion"),
        ({}, {"exec": EXEC | {"interactiveMode": "never"}}, "line 17: .*must be one of"),
        ({}, {"exec": EXEC | {"interactiveMode": "Always"}}, "not a terminal"),
        ({}, {"exec": EXEC | {"env": [{"value": "SECRET"}]}}, "line 18: .*no name"),
    ],
)
def test_an_invalid_entry_is_named_with_its_line(cluster: Any, user: Any, error: str) -> None:
    with pytest.raises(BadKubeconfig, match=f"^a, .*{error}") as caught:
        Credentials(load_config(write("a", config("a", cluster, user))))
    assert "SECRET" not in str(caught.value)


@pytest.mark.parametrize(
    ("content", "error"),
    [
        ("- a", "not a kubeconfig"),
        ("apiVersion: v1\nkind: Pod", "line 2: not a kubeconfig"),
        ("users:\n- name: a\n- name: a", "line 3: duplicate name 'a'"),
        ("users:\n- user: {token: SECRET, [}", "line 2"),
        ("kind: Config\ncurrent-context: b", "line 2: context 'b' does not exist"),
        (config("a") | {"current-context": ""}, "current-context is not set.*'a'"),
        (config("a") | {"clusters": []}, "line 5: context 'a': cluster 'a' does not exist"),
    ],
)
def test_an_invalid_file_is_named(content: Any, error: str) -> None:
    with pytest.raises(BadKubeconfig, match=f"^a[,:] .*{error}") as caught:
        load_config(write("a", content))
    assert "SECRET" not in str(caught.value)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_saved_on_windows_is_read(encoding: str) -> None:
    Path("a").write_bytes(yaml.safe_dump(config("a")).replace("\n", "\r\n").encode(encoding))
    assert load_config("a").server == "https://a"


def test_a_plugin_is_told_of_the_cluster_and_found_beside_its_file(tmp_path: Path) -> None:
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "x"}}
    cluster = {"proxy-url": "http://p", "extensions": [extension]}
    user = {"exec": EXEC | {"command": "bin/login", "args": ["-v"], "provideClusterInfo": True}}
    plugin = load_config(write("sub/a", config("a", cluster, user))).plugin
    assert plugin is not None
    assert plugin.argv == (str(tmp_path / "sub/bin/login"), "-v")
    told = json.loads(plugin.env["KUBERNETES_EXEC_INFO"])["spec"]["cluster"]
    assert told == {"server": "https://a", "proxy-url": "http://p", "config": {"audience": "x"}}
    for printed, error in (
        ({"apiVersion": f"{V1}beta1", "status": {"token": "t"}}, "an apiVersion other than"),
        ({"status": {"clientKeyData": "k"}}, "not both"),
        ({"status": {}}, "valid token or"),
    ):
        with pytest.raises(BadKubeconfig, match=error):
            plugin.parse(0, json.dumps(printed).encode())


@pytest.mark.parametrize(
    ("server", "no_proxy", "proxied"),
    [
        ("https://a.example.com", "", True),
        ("http://a.example.com", "", False),
        ("https://localhost", "", False),
        ("https://127.3.0.1:6443", "", False),
        ("https://[::1]", "", False),
        ("https://a.example.com", "*", False),
        ("https://a.example.com", "other, EXAMPLE.com", False),
        ("https://badexample.com", "example.com", True),
        ("https://example.com", ".example.com", True),
        ("https://a.example.com", "*.example.com", False),
        ("https://example.com", "example.com:443", False),
        ("https://example.com:6443", "example.com:443", True),
        ("https://192.0.2.7", "192.0.2.0/24", False),
        ("https://192.0.2.7", "2.7,192.0.2.8", True),
        ("https://[2001:db8::1]:1", "[2001:db8::1]:1", False),
        ("https://[2001:db8::1]", "2001:db8::/32", False),
    ],
)
def test_the_environment_chooses_a_proxy_as_in_go(
    server: str, no_proxy: str, proxied: bool
) -> None:
    environ = {"HTTPS_PROXY": "p:1", "https_proxy": "q", "ALL_PROXY": "r", "no_proxy": no_proxy}
    assert proxy_from_environment(urlsplit(server), environ) == ("http://p:1" if proxied else "")


def test_proxy_url_overrides_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "http://environment")
    assert load_config().proxy == "http://environment"
    monkeypatch.setenv("NO_PROXY", "*")
    assert load_config(write("a", config("a", {"proxy-url": "socks5://p"}))).proxy == "socks5://p"


FIELDS = st.sampled_from(["exec", "env", "args", "name", "as", "as-user-extra", "extensions"])
VALUES = st.recursive(
    st.sampled_from([None, True, 1, "", "x", "\0", EXEC]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(FIELDS, inner, max_size=2),
    max_leaves=4,
)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(st.dictionaries(FIELDS, VALUES, max_size=2))
def test_any_values_load_or_raise_bad_kubeconfig(fields: dict[str, Any]) -> None:
    try:
        found = load_config(write("a", json.dumps(config("a", fields, fields)))).server
    except BadKubeconfig as error:
        found = str(error)
    assert found.startswith(("https://a", "a, line 1: "))
