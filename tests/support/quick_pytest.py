"""Environment variables that make a pytest subprocess start faster, by disabling plugins."""

_UNUSED = (
    *("cacheprovider", "stepwise", "debugging", "doctest", "faulthandler", "junitxml"),
    *("legacypath", "pastebin", "threadexception", "unraisableexception"),
)
QUICK_PYTEST = {
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    "PYTEST_ADDOPTS": " ".join(f"-p no:{name}" for name in _UNUSED),
}
