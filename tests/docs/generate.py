"""Writes the generated pages of the manual: ``python -m tests.docs.generate DIRECTORY``."""

import sys
from pathlib import Path

from tests.docs import api_reference, check_reference, command_reference

PAGES = {
    "checks.md": check_reference.page,
    "cli.md": command_reference.page,
    "reference.md": api_reference.page,
}

if __name__ == "__main__":
    for name, page in PAGES.items():
        Path(sys.argv[1], name).write_text(page(), encoding="utf-8", newline="\n")
