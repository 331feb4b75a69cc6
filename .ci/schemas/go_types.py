"""Parser of Kubernetes' Go types that finds out how each unset field is serialized.

Development time only. The published schemas do not say which fields are pointers, but the types do:
``hostNetwork: false`` is the same as unset, while ``runAsNonRoot: false`` is not.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from go_modules import module_directory

PACKAGES = {
    "io.k8s.api.": "api/",
    "io.k8s.apimachinery.pkg.": "apimachinery/pkg/",
    "io.k8s.apiextensions-apiserver.pkg.": "apiextensions-apiserver/pkg/",
    "io.k8s.kube-aggregator.pkg.": "kube-aggregator/pkg/",
}
"""The import path of a definition's package, below ``k8s.io/``."""

_SCALAR = re.compile(r"u?int(8|16|32|64)?|float(32|64)|string|bool|byte")
_IMPORT = re.compile(r'^\s*(?:import\s+)?(\w+)?\s*"k8s\.io/([^"]+)"', re.MULTILINE)
_TYPE = re.compile(r"^(?:type )?\t?(\w+) +=? *([^=\n]*?)(?: *//.*)?$", re.MULTILINE)
_STRUCT = re.compile(r"^type (\w+) struct \{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
_FIELD = re.compile(r'^\t(?:\w+ +)?(\S+) +`[^`]*json:"([^"]*)"[^`]*`', re.MULTILINE)


class GoTypes:
    """Reads Kubernetes' Go struct definitions to find out how unset fields are serialized."""

    def __init__(self) -> None:
        self._packages: dict[str, _Package] = {}

    def written(self, definition: str) -> dict[str, list[str]]:
        """Group the fields of a Go struct by how they are serialized when unset.

        ``omitted`` fields are left out, ``always`` fields are structs that are always present, and
        ``written`` fields appear with their zero value. Pointer fields are not listed.
        """
        path, name = self._place(definition)
        found: dict[str, list[str]] = {"omitted": [], "always": [], "written": []}
        for field, options, sort in self._fields(path, name):
            if sort == "struct" and "omitzero" not in options:
                found["always"].append(field)
            elif sort == "value" and ("omitempty" in options or "omitzero" in options):
                found["omitted"].append(field)
            elif sort == "value":
                found["written"].append(field)
        return {kind: sorted(fields) for kind, fields in found.items() if fields}

    @staticmethod
    def _place(definition: str) -> tuple[str, str]:
        for prefix, path in PACKAGES.items():
            if definition.startswith(prefix):
                package, name = definition[len(prefix) :].rsplit(".", 1)
                return path + package.replace(".", "/"), name
        raise LookupError(definition)

    def _fields(self, path: str, name: str) -> Iterator[tuple[str, list[str], str]]:
        for go_type, tag in self._package(path).structs.get(name, ()):
            field, *options = tag.split(",")
            if field == "-":
                continue
            if field:
                yield field, options, self._sort(path, go_type)
            else:
                yield from self._fields(*self._named(path, go_type))

    def _sort(self, path: str, go_type: str) -> str:
        """Classify a Go type as "pointer", "struct" or "value"."""
        if go_type.startswith("*"):
            return "pointer"
        if go_type.startswith(("[]", "map[")) or _SCALAR.fullmatch(go_type):
            return "value"
        path, name = self._named(path, go_type)
        package = self._package(path)
        if name in package.structs:
            return "struct"
        return self._sort(path, package.names[name])

    def _named(self, path: str, go_type: str) -> tuple[str, str]:
        alias, _, name = go_type.rpartition(".")
        return (self._package(path).imports[alias] if alias else path), name

    def _package(self, path: str) -> "_Package":
        if path not in self._packages:
            module, _, package = path.partition("/")
            self._packages[path] = _Package(module_directory(module) / package)
        return self._packages[path]


class _Package:
    def __init__(self, directory: Path) -> None:
        files = [path for path in directory.glob("*.go") if "generated" not in path.name]
        if not files:
            raise LookupError(f"{directory} has no Go files")
        text = "\n".join(path.read_text() for path in files)
        self.imports = {
            alias or path.rsplit("/", 1)[1]: path for alias, path in _IMPORT.findall(text)
        }
        self.structs = {name: _FIELD.findall(body) for name, body in _STRUCT.findall(text)}
        self.names = dict(_TYPE.findall(text))
