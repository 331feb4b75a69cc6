"""YAML encoding and decoding of API bodies, by the rules in ``kube_actors.serialization``.

Errors have the API's status codes and kube-apiserver's wording.
"""

import re
from contextlib import suppress
from typing import Any

import orjson
import yaml

from kube_actors.api.manifest.json_text import Decoded, MalformedManifest, decode_json, malformed
from kube_actors.api.manifest.value_limit import NODES_MAX, too_many_nodes
from kube_actors.serialization import InputError, TooManyValues, load_yaml, needs_yaml_quotes

# Matches JSON numbers with a decimal point or an exponent; YAML parses some of them as integers.
_FRACTIONS = [re.compile(start + rb"\s*-?[0-9]+[.eE]") for start in (rb":(?<=\":)", rb",", rb"\[")]


def decode_yaml(data: bytes | str) -> Decoded:
    """Decode a YAML request body; only its first document is read, and empty input gives None.

    Clients often send JSON for server-side apply. It is parsed as JSON, at a twentieth of the cost.
    """
    text = data.encode(errors="surrogatepass") if isinstance(data, str) else data
    if text.startswith(b"{") and not any(each.search(text) for each in _FRACTIONS):
        # Invalid JSON may still be valid YAML; if not, the YAML parser reports the error.
        with suppress(MalformedManifest):
            # Only the YAML parser knows the lines of duplicate keys.
            if not (decoded := decode_json(text)).duplicates:
                return decoded
    try:
        for document in load_yaml(text, NODES_MAX):
            repeated = tuple(
                f"line {line}: key {orjson.dumps(key).decode()} already set in map"
                for key, line in document.replacements
            )
            return Decoded(document.value, yaml_errors=repeated)
    except TooManyValues:
        raise too_many_nodes() from None
    except InputError as error:
        message = f"error converting YAML to JSON: yaml: {error}"
        raise malformed(message, error.line, error.column) from None
    return Decoded(None)


class _Dumper(yaml.CSafeDumper):
    """YAML dumper that quotes strings so Kubernetes reads them as strings, and uses no aliases."""

    def ignore_aliases(self, data: Any) -> bool:
        return True


def _represent_text(dumper: yaml.CSafeDumper, text: str) -> yaml.ScalarNode:
    style = "|" if "\n" in text and not text.startswith((" ", "\n")) else None
    style = '"' if needs_yaml_quotes(text) else style
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=style)


_Dumper.add_representer(str, _represent_text)


def dump_yaml(value: Any) -> str:
    """Serialize a JSON value as a YAML document, preserving key order."""
    text: str = yaml.dump(
        value, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=1_000_000
    )
    return text
