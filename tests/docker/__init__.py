"""The real Docker Engine and a real registry, for the tests that need them."""
