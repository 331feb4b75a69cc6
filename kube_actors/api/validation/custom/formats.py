"""String and number formats of CRD schemas, following kube-openapi's ``strfmt``.

An unknown format is not checked; the CRD's author gets a warning.
"""

import ipaddress
import re
from collections.abc import Callable
from contextlib import suppress
from datetime import date
from urllib.parse import urlsplit

from kube_actors.serialization import go_duration_ns

Check = Callable[[str], bool]
_NUMBERS = {"integer": ("int32", "int64"), "number": ("float", "double")}
_INT32, _FLOAT = 1 << 31, 3.4028234663852886e38
INT64 = range(-(2**63), 2**63)
"""The int64 range. Go decodes JSON integers outside it as floats."""


def _matches(pattern: str, flags: int = 0) -> Check:
    match = re.compile(pattern, flags | re.ASCII).fullmatch
    return lambda text: match(text) is not None


def _uuid(third: str = "[0-9a-f]", fourth: str = "[0-9a-f]") -> Check:
    parts = ("[0-9a-f]{8}", "[0-9a-f]{4}", third + "[0-9a-f]{3}", fourth + "[0-9a-f]{3}")
    return _matches("-?".join((*parts, "[0-9a-f]{12}")), re.IGNORECASE)


def _parsed(parse: Callable[[str], object]) -> Check:
    def check(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return check


_plain_date = _matches(r"\d{4}-\d{2}-\d{2}")
_is_date = _parsed(date.fromisoformat)
_TIME = re.compile(
    r"([0-9]{2}):([0-9]{2}):([0-9]{2})(.[0-9]+)?(z|([+-][0-9]{2}:[0-9]{2}))", re.ASCII
)


def _date(text: str) -> bool:
    return _plain_date(text) and _is_date(text)


def _date_time(text: str) -> bool:
    day, _, rest = text.lower().partition("t")
    time = _TIME.fullmatch(rest.partition("t")[0])
    return _date(day) and time is not None and time[1] <= "23" and max(time[2], time[3]) <= "59"


_UNITS = (("ns",), ("us", "µs"), ("ms",), ("s",), ("m",), ("h", "hr"), ("d",), ("w", "wk"))
_WORDS = ("nano", "micro", "milli", "sec", "min", "hour", "day", "week")
_SPOKEN = re.compile(r"\d+\s*([A-Za-zµ]+)")


def _duration(text: str) -> bool:
    with suppress(ValueError):
        go_duration_ns(text)
        return True
    units = (found.lower() for found in _SPOKEN.findall(text))
    return any(
        unit.startswith(word) or unit in short
        for unit in units
        for word, short in zip(_WORDS, _UNITS, strict=True)
    )


_LABEL = r"[^\W_]([^\W_]|-(?!\.|$)){0,62}"
_host = re.compile(rf"{_LABEL}(\.{_LABEL})*")
_email = _matches(r"(.*<)?[^\s@<>()\[\],;:\\\"]+@[^\s@<>()]+>?")


def _hostname(text: str) -> bool:
    if len(text) > 255 or _host.fullmatch(text) is None:
        return False
    last = text.rpartition(".")
    return not last[0] or (len(last[2]) >= 2 and last[2].isalpha())


def _uri(text: str) -> bool:
    found = urlsplit(text)
    return text.startswith("/") or bool(found.scheme and (found.netloc or found.path))


def _without_zeros(text: str) -> str:
    return re.sub(r"(^|\.)0+(?=\d)", r"\1", text)


_is_interface = _parsed(lambda text: ipaddress.ip_interface(_without_zeros(text)))


def _digits(text: str) -> str:
    return re.sub(r"[\s-]+", "", text)


def _isbn10(text: str) -> bool:
    text = _digits(text)
    if not re.fullmatch(r"[0-9]{9}[0-9X]", text):
        return False
    values = [10 if char == "X" else int(char) for char in text]
    return sum(place * value for place, value in enumerate(values, 1)) % 11 == 0


def _isbn13(text: str) -> bool:
    text = _digits(text)
    if not re.fullmatch(r"[0-9]{13}", text):
        return False
    return sum(int(char) * (3 if place % 2 else 1) for place, char in enumerate(text)) % 10 == 0


def _credit_card(text: str) -> bool:
    digits = re.sub(r"[^0-9]+", "", text)
    if not re.fullmatch(r"[0-9]{13,19}", digits):
        return False
    doubled = (int(c) * (2 if place % 2 else 1) for place, c in enumerate(reversed(digits)))
    return sum(value - 9 if value > 9 else value for value in doubled) % 10 == 0


_CHANNEL = r"(0|[1-9]\d?|1\d\d?|2[0-4]\d|25[0-5])"
_SHORT_NAME = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_short_name, _long_name = _matches(_SHORT_NAME), _matches(rf"{_SHORT_NAME}(\.{_SHORT_NAME})*")
_BASE64 = r"(?:[A-Za-z0-9+\/]{4})*(?:[A-Za-z0-9+\/]{2}==|[A-Za-z0-9+\/]{3}=|[A-Za-z0-9+\/]{4})"

_CHECKS: dict[str, Check] = {
    "bsonobjectid": _matches("[0-9a-fA-F]{24}"),
    "byte": _matches(_BASE64),
    "cidr": lambda text: "/" in text and _is_interface(text),
    "creditcard": _credit_card,
    "date": _date,
    "datetime": _date_time,
    "duration": _duration,
    "email": _email,
    "hexcolor": _matches("#?([0-9a-fA-F]{3}|[0-9a-fA-F]{6})"),
    "hostname": _hostname,
    "ipv4": _parsed(lambda text: ipaddress.IPv4Address(_without_zeros(text))),
    "ipv6": _parsed(ipaddress.IPv6Address),
    "isbn": lambda text: _isbn10(text) or _isbn13(text),
    "isbn10": _isbn10,
    "isbn13": _isbn13,
    "k8slongname": lambda text: len(text) <= 253 and _long_name(text),
    "k8sshortname": lambda text: len(text) <= 63 and _short_name(text),
    "mac": _matches(r"([0-9a-fA-F]{2}([:-]))(?:[0-9a-fA-F]{2}\2){4}[0-9a-fA-F]{2}"),
    "password": lambda text: True,
    "rgbcolor": _matches(rf"rgb\(\s*{_CHANNEL}\s*,\s*{_CHANNEL}\s*,\s*{_CHANNEL}\s*\)"),
    "ssn": _matches(r"\d{3}[- ]?\d{2}[- ]?\d{4}"),
    "uri": _uri,
    "uuid": _uuid(),
    "uuid3": _uuid("3"),
    "uuid4": _uuid("4", "[89ab]"),
    "uuid5": _uuid("5", "[89ab]"),
}


def known_format(type_: str, format_: str) -> bool:
    """Check whether ``format_`` is a supported format for the schema type ``type_``."""
    if type_ in ("", "string"):
        return format_.replace("-", "") in _CHECKS
    return format_ in _NUMBERS.get(type_, ())


def has_format(format_: str, text: str) -> bool:
    """Check whether a string matches a supported string format."""
    return _CHECKS[format_.replace("-", "")](text)


def in_range(format_: str, value: float) -> bool:
    """Check whether a number is within the range of its OpenAPI format, such as ``int32``."""
    if format_ == "int32":
        return -_INT32 <= value < _INT32
    return abs(value) <= _FLOAT if format_ == "float" else True
