"""The manual stays short enough to be read."""

from pathlib import Path

from tests.docs.markdown import GENERATED

DOCS = Path(__file__).parents[2] / "docs"
WORDS_MAX = 85_000


def test_the_pages_for_users_stay_within_their_word_limit() -> None:
    """Count as ``wc -w docs/*.md`` does, without the generated references."""
    pages = (page.read_text(encoding="utf-8") for page in DOCS.glob("*.md"))
    words = sum(len(text.split()) for text in pages if GENERATED not in text)
    assert 0 < words <= WORDS_MAX, "cut what the program itself says, and what stands twice"
