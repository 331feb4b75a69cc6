"""Generate the table of protobuf field numbers from the Go source of Kubernetes' types.

This is a development tool: ``python .ci/schemas/protobuf_fields.py``.
A field's struct tags give its number, its JSON name, and whether a zero value is written; its Go
type shows whether it is a pointer.
"""

import gzip
import pathlib
import re
from typing import Any

import orjson
from go_modules import module_directory

_PACKAGE = re.compile(r"^(?:import )?(?:(\w+) )?\"(k8s\.io/[^\"]+)\"$")
_STRUCT = re.compile(r"^type (\w+) struct ?\{(\}?)$")
_NAMED = re.compile(r"^type (\w+) ([\w.\[\]*]+)$")
_FIELD = re.compile(r"^\s+(?:(\w+)\s+)?([\w.\[\]*]+)\s+`([^`]*)`")
_TAG = re.compile(r'(\w+):"([^"]*)"')
# The stable Job has fields of the alpha types of scheduling.
_PRERELEASES = ("/certificates/v1beta1", "/storagemigration/v1beta1", "/scheduling/v1alpha3")
_SCALARS = {
    "string": "s",
    "bool": "b",
    "int": "i",
    "int32": "i",
    "int64": "i",
    "uint32": "i",
    "uint64": "i",
    "float64": "d",
    "float32": "f",
    "[]byte": "y",
    "byte": "i",
    "uint8": "i",
}
_SPECIAL = {
    "k8s.io/apimachinery/pkg/apis/meta/v1.Time": "T",
    "k8s.io/apimachinery/pkg/apis/meta/v1.MicroTime": "M",
    "k8s.io/apimachinery/pkg/apis/meta/v1.FieldsV1": "J",
    "k8s.io/apimachinery/pkg/api/resource.Quantity": "Q",
    "k8s.io/apimachinery/pkg/util/intstr.IntOrString": "I",
    "k8s.io/apimachinery/pkg/runtime.RawExtension": "J",
    "k8s.io/apimachinery/pkg/types.UID": "s",
    "k8s.io/apimachinery/pkg/types.NodeName": "s",
    "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1.JSON": "J",
}
_UNIONS = re.compile(r".*/v1\.JSONSchemaPropsOr(Array|Bool|StringArray)")
_MODULES = ("api", "apimachinery", "apiextensions-apiserver", "kube-aggregator")
_FILES = ("types.go", "types_jsonschema.go", "group_version.go")


def _files() -> list[tuple[str, pathlib.Path]]:
    found = []
    for module in _MODULES:
        root = module_directory(module)
        for path in sorted(each for name in _FILES for each in root.rglob(name)):
            package = f"k8s.io/{module}/{path.parent.relative_to(root).as_posix()}"
            version = package.rpartition("/")[2]
            if (
                re.fullmatch(r"v\d+", version) or package.endswith(_PRERELEASES)
            ) and "test" not in package:
                found.append((package, path))
    return found


class _Reader:
    def __init__(self) -> None:
        self.structs: dict[str, list[tuple[str, str, dict[str, str], str]]] = {}
        self.named: dict[str, tuple[str, str]] = {}
        self.imports: dict[str, dict[str, str]] = {}

    def read(self, package: str, text: str) -> None:
        imports: dict[str, str] = {}
        current = ""
        for line in text.splitlines():
            stripped = line.strip()
            if match := _PACKAGE.match(stripped):
                imports[match[1] or match[2].rpartition("/")[2]] = match[2]
            elif match := _STRUCT.match(line):
                name = f"{package}.{match[1]}"
                self.structs[name] = []
                current = "" if match[2] else name
            elif line == "}":
                current = ""
            elif current and (match := _FIELD.match(line)):
                tags = dict(_TAG.findall(match[3]))
                self.structs[current].append((match[1] or "", match[2], tags, package))
            elif match := _NAMED.match(line):
                self.named[f"{package}.{match[1]}"] = (match[2], package)
        self.imports.setdefault(package, {}).update(imports)

    def resolve(self, go_type: str, package: str) -> list[Any]:
        """Return the type descriptor of a Go type.

        It is [code] for a scalar, ["m", name] for a message, ["r", item] for a list, ["w", item]
        for a wrapped list, ["k", key, value] for a map, or ["u", [number, type], ...] for a union.
        """
        if go_type in _SCALARS:
            return [_SCALARS[go_type]]
        if go_type.startswith("[]"):
            return ["r", self.resolve(go_type[2:], package)]
        if go_type.startswith("map["):
            key, _, value = go_type[4:].partition("]")
            return ["k", self.resolve(key, package), self.resolve(value, package)]
        if go_type.startswith("*"):
            return self.resolve(go_type[1:], package)
        alias, dot, name = go_type.rpartition(".")
        where = self.imports[package].get(alias, alias) if dot else package
        full = f"{where}.{name}"
        if full in _SPECIAL:
            return [_SPECIAL[full]]
        if _UNIONS.fullmatch(full):
            return ["u", *([row[0], row[3]] for row in _fields(self, full))]
        if full in self.named:
            underlying, home = self.named[full]
            inner = self.resolve(underlying, home)
            # A named slice type becomes a wrapper message with one repeated field.
            return ["w", inner[1]] if inner[0] == "r" else inner
        return ["m", full]


def _fields(reader: _Reader, struct: str) -> list[list[Any]]:
    rows: list[list[Any]] = []
    for name, go_type, tags, package in reader.structs[struct]:
        wire = tags.get("protobuf", "")
        if not wire or wire == "-":
            continue
        number = int(wire.split(",")[1])
        json_name, _, options = tags.get("json", "").partition(",")
        inline = not name and (not json_name or "inline" in options)
        pointer = go_type.startswith("*")
        drops_zero = "omitempty" in options and not pointer
        resolved = reader.resolve(go_type, package)
        if resolved[0] == "w" and wire.split(",")[2] == "rep":
            resolved = ["r", resolved[1]]
        rows.append([number, "" if inline else json_name, int(drops_zero), resolved])
    return rows


def main() -> None:
    """Generate ``fields.json.gz``."""
    reader = _Reader()
    for package, path in _files():
        reader.read(package, path.read_text())
    data = {}
    for struct in sorted(reader.structs):
        rows = _fields(reader, struct)
        # Keep empty structs as messages; skip structs whose fields have no protobuf numbers.
        if rows or not reader.structs[struct]:
            data[struct.removeprefix("k8s.io/")] = rows
    root = pathlib.Path(__file__).resolve().parents[2]
    target = root / "kube_actors/apiserver/protobuf/fields.json.gz"
    text = orjson.dumps(data).replace(b'"k8s.io/', b'"')
    target.write_bytes(gzip.compress(text, mtime=0))


if __name__ == "__main__":
    main()
