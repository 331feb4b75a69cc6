"""Deterministic generated names, which make creates idempotent.

A create retried after a lost response, from an unchanged cache, uses the same name and finds its
own object. Suffixes use Kubernetes' alphabet for generated names (no vowels, so no words).
"""

import hashlib

_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"


def safe_suffix(seed: str, length: int) -> str:
    """Return a name suffix of ``length`` characters, derived by hashing ``seed``."""
    number = int.from_bytes(hashlib.blake2b(seed.encode(), digest_size=16).digest(), "big")
    letters = []
    for _ in range(length):
        number, place = divmod(number, len(_ALPHABET))
        letters.append(_ALPHABET[place])
    return "".join(letters)


def suffixed(base: str, suffix: str, length_max: int = 63) -> str:
    """Return the name ``base-suffix``, truncating ``base`` to fit in ``length_max`` characters."""
    return f"{base[: length_max - len(suffix) - 1]}-{suffix}"
