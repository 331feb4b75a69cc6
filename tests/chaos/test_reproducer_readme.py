"""A reproducer's README shows the names of a user's files as text."""

import pytest

from kube_actors.chaos.report import reproducers


@pytest.mark.parametrize(
    ("name", "shown"),
    [
        ("pg_wal/0001", "pg_wal/0001"),
        ("<img src=x>", r"\<img src=x>"),
        ("[a](b) `c` *d* _e_", r"\[a\](b) \`c\` \*d\* \_e_"),
        ("a\n# b\x1b", r"a\n# b\x1b"),
        (r"\<b>", r"\\\<b>"),
    ],
)
def test_a_file_name_is_not_read_as_markdown(name, shown):
    assert reproducers._as_text(name) == shown


def test_a_mount_path_cannot_end_its_code_span():
    assert reproducers._as_code("/a`b\n") == "`` /a`b\\n ``"
