"""The number of examples of a property test."""

from hypothesis import settings


def examples(count: int) -> int:
    """Return a ``max_examples``: ``count`` fixed examples, or the profile's in ``make soak``."""
    profile = settings()
    return count if profile.derandomize else max(count, profile.max_examples)
