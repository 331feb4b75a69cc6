"""The pytest tests of findings go to a file, which the user may edit."""

from pathlib import Path

from kube_actors.cli.operators.regression_file import write_regression_tests


def test_generated_regression_tests_are_overwritten_unless_the_user_has_edited_them(tmp_path):
    first = write_regression_tests("a = 1\n", tmp_path, Path())
    assert write_regression_tests("a = 2\n", tmp_path, Path()) == first
    edited = first.read_text() + "mine = 1\n"
    first.write_text(edited)
    other = write_regression_tests("a = 3\n", tmp_path, Path())
    assert (first.read_text(), other.parent) == (edited, tmp_path)
    assert other.read_text().endswith("a = 3\n")
