"""JSON Patch (RFC 6902) with copy-on-write: only modified containers are copied, each once.

A patch applies atomically. Kubernetes' limits hold: 10,000 operations and 3 MiB of copied data.
Copies are also limited to the number of values allowed in a request body. Deviations from the RFC
follow Kubernetes' library (evanphx/json-patch v4): ``replace`` sets a missing field, ``test``
treats a missing field as null, an omitted value is null, and a negative index counts from the end.
"""

import re
from typing import Any

import orjson

from kube_actors.api.causes import shortened
from kube_actors.api.errors import StatusError, bad_request, too_large, unprocessable
from kube_actors.api.patches.equality import same

OPERATIONS_MAX = 10_000
COPIED_BYTES_MAX = 3 * 1024 * 1024
COPIED_VALUES_MAX = 100_000
_INDEX = re.compile(r"[-+]?[0-9]{1,10}\Z", re.ASCII)
_GO_TYPES = {str: "string", bool: "bool", list: "array", dict: "object", type(None): "null"}

Path = tuple[str, ...]


def _parse(pointer: Any, member: str) -> Path:
    if not isinstance(pointer, str):
        raise unprocessable(f"operation missing {member} field: missing value")
    if pointer == "":
        return ()
    first, *tokens = pointer.split("/")
    if not tokens:
        raise unprocessable(f"doc is missing path: {shortened(first)}: missing value")
    return tuple(token.replace("~1", "/").replace("~0", "~") for token in tokens)


def _pointer(path: Path) -> str:
    return shortened("".join("/" + each.replace("~", "~0").replace("/", "~1") for each in path))


def _missing(path: Path, operation: str = "") -> StatusError:
    pointer = f'"{_pointer(path)}"' if operation in ("add", "remove") else _pointer(path)
    before = f"{operation} operation does not apply: " if operation else ""
    return unprocessable(f"{before}doc is missing path: {pointer}: missing value")


def _index(token: str, length: int, path: Path) -> int:
    if not _INDEX.match(token):
        raise _missing(path)
    index = int(token)
    if not -length <= index < length:
        raise unprocessable(f"Unable to access invalid index: {index}: invalid index referenced")
    return index % length


def _get(doc: Any, path: Path) -> Any:
    for token in path:
        if isinstance(doc, dict) and token in doc:
            doc = doc[token]
        elif isinstance(doc, list):
            doc = doc[_index(token, len(doc), path)]
        else:
            raise _missing(path)
    return doc


class _Document:
    """A JSON document that is being patched; each list or object is copied on its first change.

    Copying per operation would make ten thousand small operations cost ten thousand document
    copies.
    """

    def __init__(self, root: Any) -> None:
        self.root = root
        # Keyed by id(). Holding the copies keeps their ids from being reused by other objects.
        self._copies: dict[int, Any] = {}

    def _own(self, container: Any) -> Any:
        if id(container) in self._copies:
            return container
        made = container.copy()
        self._copies[id(made)] = made
        return made

    def _container(self, path: Path, operation: str) -> Any:
        """Return a writable copy of the container that holds the last step of ``path``."""
        if not isinstance(self.root, dict | list):
            raise _missing(path, operation)
        self.root = doc = self._own(self.root)
        for token in path[:-1]:
            if isinstance(doc, list):
                step: Any = _index(token, len(doc), path)
            elif token in doc:
                step = token
            else:
                raise _missing(path, operation)
            if not isinstance(doc[step], dict | list):
                raise _missing(path, operation)
            doc[step] = doc = self._own(doc[step])
        return doc

    def add(self, path: Path, value: Any) -> None:
        if not path:
            self.root = value
            return
        container, token = self._container(path, "add"), path[-1]
        if isinstance(container, dict):
            container[token] = value
        elif token == "-":
            container.append(value)
        else:
            container.insert(_index(token, len(container) + 1, path), value)

    def remove(self, path: Path) -> None:
        if not path:
            self.root = None
            return
        container, token = self._container(path, "remove"), path[-1]
        if isinstance(container, list):
            del container[_index(token, len(container), path)]
        elif token in container:
            del container[token]
        else:
            why = f"Unable to remove nonexistent key: {shortened(token)}: missing value"
            raise unprocessable(f"error in remove for path: '{_pointer(path)}': {why}")

    def replace(self, path: Path, value: Any) -> None:
        if not path:
            self.root = value
            return
        container, token = self._container(path, "replace"), path[-1]
        if isinstance(container, list):
            container[_index(token, len(container), path)] = value
        else:
            container[token] = value

    def move(self, source: Path, path: Path) -> None:
        value = _get(self.root, source)
        if source == path:
            return
        if path[: len(source)] == source:
            raise unprocessable("json patch: a value cannot be moved into itself")
        self.remove(source)
        self.add(path, value)


def _test(doc: Any, path: Path, operation: dict[str, Any]) -> None:
    above = _get(doc, path[:-1])
    absent = bool(path) and isinstance(above, dict) and path[-1] not in above
    if not same(None if absent else _get(doc, path), operation.get("value")):
        raise unprocessable(f"testing value {shortened(operation['path'])} failed: test failed")


def check_operations(operations: Any) -> None:
    """Raise ``StatusError`` 400 unless ``operations`` is a list of objects."""
    if not isinstance(operations, list):
        raise _unfit(operations, "Patch")
    for each in operations[: OPERATIONS_MAX + 1]:
        if not isinstance(each, dict):
            raise _unfit(each, "Operation")


def _unfit(value: Any, wanted: str) -> StatusError:
    given = _GO_TYPES.get(type(value), "number")
    return bad_request(f"json: cannot unmarshal {given} into Go value of type jsonpatch.{wanted}")


def json_patch(doc: Any, operations: Any) -> Any:
    """Return ``doc`` with ``operations`` applied in order; ``doc`` itself is not changed."""
    check_operations(operations)
    if len(operations) > OPERATIONS_MAX:
        raise too_large(
            f"The allowed maximum operations in a JSON patch is {OPERATIONS_MAX}, "
            f"got {len(operations)}"
        )
    try:
        return _applied(_Document(doc), operations)
    except RecursionError:
        # A series of operations can nest a document deeper than the parser would allow.
        raise bad_request("json patch: the document is nested too deeply") from None


def _applied(document: _Document, operations: list[Any]) -> Any:
    copied = nodes = 0
    for operation in operations:
        path = _parse(operation.get("path"), "path")
        match operation.get("op"):
            case "add":
                document.add(path, operation.get("value"))
            case "remove":
                document.remove(path)
            case "replace":
                document.replace(path, operation.get("value"))
            case "test":
                _test(document.root, path, operation)
            case "copy":
                text = _text(_get(document.root, _parse(operation.get("from"), "from")))
                copied += len(text)
                nodes += text.count(b",") + text.count(b"{") + text.count(b"[")
                if nodes > COPIED_VALUES_MAX:
                    raise too_large(f"copies of a JSON patch exceed {COPIED_VALUES_MAX} values")
                if copied > COPIED_BYTES_MAX:
                    raise too_large(f"copies of a JSON patch exceed {COPIED_BYTES_MAX} bytes")
                # Add a deep copy, because later operations modify containers in place.
                document.add(path, orjson.loads(text))
            case "move":
                document.move(_parse(operation.get("from"), "from"), path)
            case unknown:
                raise unprocessable(f"Unexpected kind: {shortened(str(unknown or 'unknown'))}")
    return document.root


def _text(value: Any) -> bytes:
    try:
        return orjson.dumps(value)
    except orjson.JSONEncodeError:
        raise RecursionError from None
