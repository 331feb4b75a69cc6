"""Invalid UTF-8 and unpaired surrogates in JSON, replaced with U+FFFD as Go's encoding/json does.

The replacement runs only after orjson has rejected the input, so valid input costs nothing more.
YAML gets no such treatment: kube-apiserver rejects both there.
"""

import re
from typing import Any

import orjson

from kube_actors.api.manifest.json_text import Decoded, MalformedManifest, decode_json

_HIGH, _LOW = rb"[dD][89abAB][0-9a-fA-F]{2}", rb"[dD][c-fC-F][0-9a-fA-F]{2}"
_UNPAIRED = re.compile(rb"\\u(?:%b(?!\\u%b)|(?<!\\u%b\\u)%b)" % (_HIGH, _LOW, _HIGH, _LOW))


def valid_utf8(data: bytes) -> str:
    """Decode UTF-8 as Go does, replacing each invalid byte with U+FFFD.

    Python's ``errors="replace"`` would insert only one U+FFFD for a whole invalid sequence.
    """
    # Each invalid byte becomes ED B2 xx or ED B3 xx, and then the lone continuation byte xx.
    # Unlike an error handler or a regular expression, this needs no call per invalid byte.
    marked = data.decode(errors="surrogateescape").encode(errors="surrogatepass")
    return marked.replace(b"\xed\xb2", b"").replace(b"\xed\xb3", b"").decode(errors="replace")


def _valid_json(data: bytes) -> bytes:
    # An escaped backslash does not start an escape, so mask it with bytes that are never in UTF-8.
    hidden = valid_utf8(data).encode().replace(b"\\\\", b"\xff\xff")
    return _UNPAIRED.sub(rb"\\ufffd", hidden).replace(b"\xff\xff", b"\\\\")


def decode_json_body(data: bytes, *, find_duplicates: bool = True) -> Decoded:
    """Decode the JSON body of a request or webhook response, and find its duplicate fields.

    Invalid Unicode is replaced with U+FFFD. The errors are those of ``decode_json``.
    """
    try:
        return decode_json(data, find_duplicates=find_duplicates)
    except MalformedManifest:
        if (valid := _valid_json(data)) == data:
            raise
    return decode_json(valid, find_duplicates=find_duplicates)


def load_json(data: bytes) -> Any:
    """Parse JSON, replacing invalid Unicode with U+FFFD. Raises ``JSONDecodeError``."""
    try:
        return orjson.loads(data)
    except orjson.JSONDecodeError:
        return orjson.loads(_valid_json(data))


def dump_json(value: Any) -> bytes:
    """Serialize a value to JSON, replacing unpaired surrogates. Raises ``TypeError``."""
    try:
        return orjson.dumps(value)
    except TypeError as error:
        if "surrogates" not in str(error):
            raise
    return orjson.dumps(_without_surrogates(value))


def _without_surrogates(value: Any) -> Any:
    if isinstance(value, str):
        return value.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    if isinstance(value, dict):
        return {_without_surrogates(key): _without_surrogates(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_without_surrogates(each) for each in value]
    return value
