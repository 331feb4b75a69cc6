"""Strict converter between attrs classes and plain data.

It uses two cattrs converters with the same hooks. The fast one decodes; only data that it rejects
is decoded again by the one that tracks the path of the error. Both, and cattrs itself, are loaded
on first use, because most converters are module constants that a process never uses.
"""

from collections.abc import Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any, TypeVar

import attrs

from kube_actors.serialization.errors import Malformed, Rename, refusal, unexpected
from kube_actors.serialization.json_values import parse_json
from kube_actors.serialization.units import in_unit, unit_of

if TYPE_CHECKING:
    from cattrs import Converter
    from cattrs.dispatch import StructureHook, UnstructureHook

T = TypeVar("T")


class StrictConverter:
    """Decodes plain data into frozen attrs classes and encodes them as plain data.

    Fields may be int, float, str, bool, unions of these and None, literals, attrs classes, and
    tuples and string-keyed mappings of any of them. An integer is accepted for a float and stays an
    integer.

    Args:
        camel: The data uses ``sizeBytes`` for ``size_bytes``.
        spelled: Names in the data for fields that are spelled in another way.
        omit_defaults: Do not write a field that has its default value.
        complete: Require every field, even those with a default.
        foreign: Ignore unknown fields, because other programs write the data too.
        units: Accept ``30s`` for a field named ``…_s``, and ``20%`` for a share.
    """

    def __init__(
        self,
        *,
        camel: bool = False,
        spelled: Mapping[str, str] | None = None,
        omit_defaults: bool = False,
        complete: bool = False,
        foreign: bool = False,
        units: bool = False,
    ) -> None:
        plainly: Rename = camel_case if camel else str
        known = dict(spelled or {})
        self._rename: Rename = lambda name: known.get(name) or plainly(name)
        self._omit_defaults = omit_defaults
        self._complete = complete
        self._foreign = foreign
        self._units = units

    @cached_property
    def _quick(self) -> "Converter":
        return self._converter(detailed=False)

    @cached_property
    def _detailed(self) -> "Converter":
        return self._converter(detailed=True)

    def read(self, kind: type[T], value: object) -> T:
        """Decode plain data into a ``kind``. Raises Malformed for the first error."""
        try:
            return self._quick.structure(value, kind)
        except Exception as error:
            if not _is_rejection(error):
                raise
        return self._read_with_path(kind, value)

    def _read_with_path(self, kind: type[T], value: object) -> T:
        from cattrs import BaseValidationError

        try:
            return self._detailed.structure(value, kind)
        except (ValueError, BaseValidationError) as error:
            raise refusal(error, self._rename) from None

    def read_json(self, kind: type[T], text: str | bytes) -> T:
        """Decode a JSON string into a ``kind``. Raises Malformed."""
        return self.read(kind, parse_json(text))

    def write(self, value: object) -> Any:
        """Encode an attrs instance as plain JSON data, with the fields in declaration order."""
        return self._quick.unstructure(value)

    def _converter(self, *, detailed: bool) -> "Converter":
        from cattrs import Converter

        from kube_actors.serialization.checks import register_checks

        converter = Converter(detailed_validation=detailed)
        register_checks(converter)
        converter.register_structure_hook_factory(
            attrs.has, lambda kind: self._reader(converter, kind)
        )
        converter.register_unstructure_hook_factory(
            attrs.has, lambda kind: self._writer(converter, kind)
        )
        return converter

    def _names(self, kind: type[Any]) -> dict[str, Any]:
        from cattrs.gen import override

        return {
            field.name: override(rename=self._rename(field.name)) for field in attrs.fields(kind)
        }

    def _reader(self, converter: "Converter", kind: type[Any]) -> "StructureHook":
        from cattrs.gen import make_dict_structure_fn

        generated = make_dict_structure_fn(
            kind, converter, _cattrs_forbid_extra_keys=not self._foreign, **self._names(kind)
        )
        names = [self._rename(field.name) for field in attrs.fields(kind)]
        least = len(names) if self._complete else 0
        units = {
            self._rename(field.name): unit_of(field.name, field.metadata.get("range"))
            for field in attrs.fields(kind)
            if self._units and field.type in (int, float, int | None, float | None)
        }

        def read(value: Any, _: Any) -> Any:
            if type(value) is not dict:
                raise unexpected("an object", value)
            if len(value) < least:
                missing = [name for name in names if name not in value]
                unknown = [name for name in value if name not in names]
                if not unknown:
                    raise Malformed(missing[0], "it is missing")
            if units:
                value = {key: in_unit(item, units.get(key, ""), key) for key, item in value.items()}
            return generated(value, kind)

        return read

    def _writer(self, converter: "Converter", kind: type[Any]) -> "UnstructureHook":
        from cattrs.gen import make_dict_unstructure_fn

        return make_dict_unstructure_fn(
            kind,
            converter,
            _cattrs_omit_if_default=self._omit_defaults,
            **self._names(kind),
        )


def _is_rejection(error: Exception) -> bool:
    from cattrs.errors import ForbiddenExtraKeysError

    return isinstance(error, ValueError | KeyError | ForbiddenExtraKeysError)


def camel_case(name: str) -> str:
    """Spell a field name as Kubernetes does: ``size_bytes`` becomes ``sizeBytes``."""
    first, *rest = name.split("_")
    return first + "".join(map(str.capitalize, rest))
