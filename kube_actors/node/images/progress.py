"""The progress of copying or pulling an image."""

from collections.abc import Callable

Meter = Callable[[int, int], None]
"""Is told how many bytes of how many have arrived."""
