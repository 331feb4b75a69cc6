"""Help that lists commands and options by use."""

from collections.abc import Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any

import click


class SectionedGroup(click.Group):
    """A group with ``sections``, which map each heading of its help to the commands below it."""

    def __init__(self, *args: Any, sections: Mapping[str, Sequence[str]], **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._sections = sections

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write each section, and then the commands that are in none."""
        summaries = {
            name: command.get_short_help_str(limit=200)
            for name, command in sorted(self.commands.items())
            if not command.hidden
        }
        width = max(map(len, summaries), default=0)
        for heading, names in (*self._sections.items(), ("Other commands", list(summaries))):
            rows = [(name.ljust(width), summaries.pop(name)) for name in names if name in summaries]
            if rows:
                with formatter.section(heading):
                    formatter.write_dl(rows)


class SectionedCommand(click.Command):
    """A command with ``sections``, which map each heading of its help to the options below it.

    An option is named by a flag, in which ``*`` is a wildcard. It stands in the first section that
    names it.
    """

    def __init__(self, *args: Any, sections: Mapping[str, str], **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._sections = sections

    def option_sections(self, ctx: click.Context) -> dict[str, list[tuple[str, str]]]:
        """Return the flags and the help of each visible option, by heading."""
        options = [each for each in self.get_params(ctx) if isinstance(each, click.Option)]
        records = {each: record for each in options if (record := each.get_help_record(ctx))}
        sections = {}
        for heading, patterns in (*self._sections.items(), ("Other options", "*")):
            sections[heading] = [
                records.pop(option)
                for pattern in patterns.split()
                for option in [*records]
                if any(fnmatchcase(flag, pattern) for flag in option.opts)
            ]
        return sections

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write each section, and then the options that are in none."""
        for heading, rows in self.option_sections(ctx).items():
            with formatter.section(heading):
                formatter.write_dl(rows)
