"""Regular expressions: what they find is what RE2 finds, and no text makes one take for ever."""

import pytest
import re2
from hypothesis import example, given
from hypothesis import strategies as st

from kube_actors.api.patterns import MalformedPattern, RegexTooExpensive, compile_pattern

LEAVES = ["a", "b", ".", "[ab]", "[^a]", r"\b", r"\B", "^", "$", "", r"\w", r"\W", "é", r"[^\d]"]
TIMES = ["*", "+", "?", "*?", "+?", "??", "{2}", "{1,2}", "{0,2}?", "{2,}"]


def longer(parts: st.SearchStrategy[str]) -> st.SearchStrategy[str]:
    return st.one_of(
        st.tuples(parts, parts).map("".join),
        st.tuples(parts, parts).map(lambda two: f"({two[0]}|{two[1]})"),
        st.tuples(parts, st.sampled_from(TIMES)).map(lambda two: f"(?:{two[0]}){two[1]}"),
        st.tuples(st.sampled_from("ims"), parts).map(lambda two: f"(?{two[0]}:{two[1]})"),
    )


PATTERNS = st.recursive(st.sampled_from(LEAVES), longer, max_leaves=8)


@example(r"\B", "AéA")
@given(PATTERNS, st.text("abAé \n", max_size=8))
def test_a_pattern_finds_what_re2_finds(pattern: str, text: str) -> None:
    # In UTF-8, RE2 also matches between the bytes of a character, which Go does not.
    options = re2.Options()
    options.encoding = re2.Options.Encoding.LATIN1
    found = re2.compile(pattern.encode("latin-1"), options).search(text.encode("latin-1"))
    ours = compile_pattern(pattern)
    assert ours.find(text) == (found.span() if found else None)
    assert ours.is_in(text) is (found is not None)


@pytest.mark.parametrize(
    ("pattern", "text", "found"),
    [
        (r"[0-9]+", "1 22 333", ["1", "22", "333"]),
        ("a*", "baac", ["", "aa", ""]),
        ("(?i)k", "K\u212ak", ["K", "\u212a", "k"]),
        (r"\Qa.b\E+", "a.bb a.b", ["a.bb", "a.b"]),
        (r"[[:alpha:]]+\p{Nd}", "ab1 c٣", ["ab1", "c٣"]),
        (r"(?m)^\w+$", "ab\nc d\nef", ["ab", "ef"]),
    ],
)
def test_all_matches_are_found_one_after_another(pattern: str, text: str, found: list[str]) -> None:
    assert compile_pattern(pattern).find_all(text) == found


@pytest.mark.parametrize(
    ("pattern", "reason"),
    [
        ("(a", "missing closing ): `(a`"),
        ("a)", "unexpected ): `a)`"),
        ("[a", "missing closing ]: `[a`"),
        ("[z-a]", "invalid character class range: `z-a`"),
        ("*a", "missing argument to repetition operator: `*`"),
        ("a**", "invalid nested repetition operator: `**`"),
        ("a{1001}", "invalid repeat count: `{1001}`"),
        ("(?=a)", "invalid or unsupported Perl syntax: `(?=`"),
        (r"(a)\1", r"invalid escape sequence: `\1`"),
        ("\\", "trailing backslash at end of expression: ``"),
        ("(" * 200 + ")" * 200, f"expression nests too deeply: `{'(' * 200 + ')' * 200}`"),
        ("(?:a{1000}){1000}", "expression too large: `(?:a{1000}){1000}`"),
    ],
)
def test_what_is_no_pattern_is_refused_in_gos_words(pattern: str, reason: str) -> None:
    with pytest.raises(MalformedPattern) as refusal:
        compile_pattern(pattern)
    assert str(refusal.value) == f"error parsing regexp: {reason}"


def test_a_pattern_that_ruins_others_takes_one_pass() -> None:
    assert not compile_pattern("^(a+)+$").is_in("a" * 5_000 + "b")


def test_what_would_take_too_long_is_given_up_and_always_so() -> None:
    pattern = compile_pattern("(a|b)*a(a|b){15}c")
    text = "".join("ab"[number * number % 7 % 2] for number in range(40_000))
    growing = "".join(f"{number:b}" for number in range(3_000)).replace("0", "a").replace("1", "b")
    assert not pattern.is_in(text)
    for _ in range(2):
        with pytest.raises(RegexTooExpensive):
            pattern.is_in(growing)
