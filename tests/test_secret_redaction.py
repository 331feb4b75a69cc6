"""No value that can hold a secret shows it where it is printed: in a log, a traceback, an error.

Read from the classes themselves, so that a new field is asked as well: bytes, and what has a name
that secrets have.
"""

import importlib
import pkgutil
from collections.abc import Iterator
from typing import Any

import attrs
import pytest

import kube_actors
from kube_actors.actor import Blob, message
from kube_actors.apiserver.request import Credentials, Request
from kube_actors.store.messages import KeyValue

ROOMS = ("actor", "apiserver", "cluster", "client", "node", "store")
WORDS = ("token", "password", "key_pem", "bearer", "env")
PLAIN = {
    *("tokens", "authority_pem", "certificate_pem", "key", "keys", "range_end"),
    *("after", "checksum", "header", "stamp", "stream", "token_issuers"),
}
"""Names of what is no secret: keys of the store, certificates, places, sums, addresses."""
CALLED = ("Callable", "Context")
SCALARS = (bool, "bool", int, "int", float, "float")


def classes() -> Iterator[type[Any]]:
    seen = set()
    for room in ROOMS:
        package = importlib.import_module(f"kube_actors.{room}")
        for found in pkgutil.walk_packages(package.__path__, f"kube_actors.{room}."):
            for each in vars(importlib.import_module(found.name)).values():
                if isinstance(each, type) and attrs.has(each) and each not in seen:
                    seen.add(each)
                    if each.__module__.startswith(f"kube_actors.{room}"):
                        yield each


def is_delicate(field: "attrs.Attribute[Any]") -> bool:
    kind = str(field.type)
    if field.name in PLAIN or any(word in kind for word in CALLED):
        return False
    of_bytes = "bytes" in kind or "Blob" in kind
    return of_bytes or any(word in field.name for word in WORDS)


def spoken(found: Iterator[type[Any]]) -> list[str]:
    return [
        f"{each.__module__}.{each.__qualname__}.{field.name}"
        for each in found
        for field in attrs.fields(each)
        if field.repr and is_delicate(field) and field.type not in SCALARS
    ]


def test_no_class_speaks_its_secrets() -> None:
    assert spoken(classes()) == []


def test_the_search_finds_them() -> None:
    @attrs.frozen
    class Loud:
        admin_token: str
        data: bytes
        name: str

    assert [each.rpartition(".")[2] for each in spoken(iter([Loud]))] == ["admin_token", "data"]
    assert kube_actors is not None


@pytest.mark.parametrize(
    "value",
    [
        Credentials(bearer="hunter2"),
        Request(
            method="POST", path="/", query=None, credentials=Credentials(bearer="hunter2"),  # type: ignore[arg-type]
            body=b"hunter2",
        ),
        KeyValue(b"/registry/secrets/a", Blob(b"hunter2"), 1, 1, 1),  # type: ignore[arg-type]
    ],
)  # fmt: skip
def test_what_is_printed_does_not_hold_it(value: object) -> None:
    assert "hunter2" not in repr(value)
    assert message is not None
