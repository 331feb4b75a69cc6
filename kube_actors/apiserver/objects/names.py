"""``generateName`` support: appends five random characters, without vowels. Pure, given the RNG."""

from random import Random

_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
_SUFFIX = 5
_NAME_MAX = 63


def generate_name(base: str, random: Random) -> str:
    """Return a name for ``generateName``: ``base`` and a random suffix, at most 63 characters."""
    suffix = "".join(random.choices(_ALPHABET, k=_SUFFIX))
    return base[: _NAME_MAX - _SUFFIX] + suffix
