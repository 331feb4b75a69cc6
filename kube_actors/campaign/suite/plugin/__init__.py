"""The pytest plugin of a user's suite. This directory is put on the suite's ``$PYTHONPATH``."""
