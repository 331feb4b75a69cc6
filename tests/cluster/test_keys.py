"""The secrets that a cluster keeps: what is damaged or empty is refused with the file's name."""

import random
import time
from pathlib import Path
from urllib.parse import urlsplit

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Clock
from kube_actors.apiserver.auth.pki import YEAR_S, client_context
from kube_actors.cluster.keys import KeysUnreadable, load_or_make

NOW_S = 1_800_000_000.0


def keys(path: Path) -> str:
    entropy = random.Random(1).randbytes
    return load_or_make(path, ["127.0.0.1"], now_s=NOW_S, entropy=entropy).admin_token


@pytest.mark.parametrize("content", [b"", b"\n", b"  \n"])
def test_an_empty_token_file_is_refused_by_name(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "pki"
    assert keys(path) == keys(path)
    (path / "admin.token").write_bytes(content)
    with pytest.raises(KeysUnreadable, match=r"admin\.token is empty: it must hold a token"):
        keys(path)


@pytest.mark.anyio
@pytest.mark.both_loops
@pytest.mark.real_time
@pytest.mark.parametrize("years", [-20, 2])
async def test_tls_accepts_a_cluster_whose_clock_shows_another_year(years: int) -> None:
    clock = Clock(time.time() + years * YEAR_S)
    async with Cluster(1, 0, controllers=["-*"], dns=False, clock=clock) as cluster:
        keys, address = cluster.keys, urlsplit(cluster.url)
        context = client_context(keys.authority.certificate_pem, keys.admin)
        async with await anyio.connect_tcp(
            "127.0.0.1", address.port, ssl_context=context, tls_standard_compatible=False
        ) as stream:
            await stream.send(b"GET /api/v1/namespaces HTTP/1.1\r\nHost: a\r\n\r\n")
            assert (await stream.receive()).startswith(b"HTTP/1.1 200")


@pytest.mark.anyio
@pytest.mark.both_loops
async def test_on_virtual_time_certificates_do_not_depend_on_the_real_date() -> None:
    assert Clock(5e8).certificate_time() == 5e8
