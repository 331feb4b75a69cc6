"""One real etcd for this folder; each test that uses it begins by emptying it."""

from collections.abc import Iterator

import pytest

from tests.etcd.real_etcd import RealEtcd, real_etcd
from tests.support.programs import ETCDCTL_3_5


@pytest.fixture
def etcdctl_3_5(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.etcd.real_etcd.ETCDCTL", ETCDCTL_3_5)


@pytest.fixture(scope="package")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealEtcd]:
    with real_etcd(tmp_path_factory.mktemp("etcd")) as running:
        yield running
