"""Draws one tree from a tree of choices, as they are written in YAML.

key?: …            is there every other time; ``key??`` every sixth
{one: […]}         one of them
{some: […]}        any of them, in their order
{times: 3, of: …}  in a list: up to so many, each drawn anew
(a|b)              in a text: one of them
~word              drawn from ``words``; in a text, a text. Far down a word is its first choice
"""

import re
from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Any

import yaml
from attrs import frozen

_CHANCES = (1, 1 / 2, 1 / 6)
_CALL = r"\((?:[^()|]|\((?:[^()|]|\([^()|]*\))*\))*\)"
_EITHER = re.compile(rf"\(((?:[^()|]|{_CALL})*(?:\|(?:[^()|]|{_CALL})*)+)\)")
_WORD = re.compile(r"~([a-z_]+)")
_DEPTH_MAX = 3


def choices_in(path: Path) -> Any:
    """Read a file of them. Only the parser in C takes ``{key?: …}``, as YAML allows."""
    return yaml.load(path.read_text(), yaml.CSafeLoader)


@frozen
class Drawing:
    random: Random
    words: Mapping[str, Any]

    def __call__(self, choices: Any, within: tuple[str, ...] = ()) -> Any:
        """``within`` are the words that are being spelled out."""
        match choices:
            case str():
                return self._text(choices, within)
            case list():
                return [self(item, within) for each in choices for item in self._repeated(each)]
            case {"one": list(several)}:
                return self(self.random.choice(several), within)
            case {"some": list(several)}:
                chance = self.random.random()
                return self([each for each in several if self.random.random() < chance], within)
            case dict():
                return {
                    self._text(key.rstrip("?"), within): self(value, within)
                    for key, value in choices.items()
                    if self.random.random() < _CHANCES[key.count("?")]
                }
        return choices

    def _repeated(self, item: Any) -> list[Any]:
        if isinstance(item, dict) and "times" in item:
            return [item["of"]] * self.random.randint(item.get("least", 1), item["times"])
        return [item]

    def _text(self, text: str, within: tuple[str, ...]) -> Any:
        if "~" not in text and "|" not in text:
            return text
        if word := _WORD.fullmatch(text):
            return self._word(word[1], within)
        either = _EITHER.sub(self._either, text)
        return _WORD.sub(lambda word: str(self._word(word[1], within)), either)

    def _either(self, found: re.Match[str]) -> str:
        is_cel = " || " in found[0]
        return found[0] if is_cel else self.random.choice(found[1].split("|"))

    def _word(self, word: str, within: tuple[str, ...]) -> Any:
        choices = self.words[word]
        if word in within and len(within) >= self.random.randint(0, _DEPTH_MAX):
            choices = choices["one"][0]
        return self(choices, (*within, word))
