"""The progress bar that long commands share."""

import pytest

from kube_actors.cli import output, progress
from kube_actors.cli.progress import ProgressBar, format_progress


@pytest.mark.parametrize(
    ("done", "total", "elapsed_s", "line"),
    [
        (0, 20, 5, "[                    ] 0 of 20 seeds"),
        (5, 20, 10, "[#####               ] 5 of 20 seeds, about 30 s left"),
        (5, 20, 60, "[#####               ] 5 of 20 seeds, about 3 min left"),
        (1, 20, 600, "[#                   ] 1 of 20 seeds, about 3.2 h left"),
        (21, 20, 60, "[####################] 21 of 20 seeds"),
        (0, 0, 0, "[                    ] 0 of 0 seeds"),
    ],
)
def test_the_estimate_extrapolates_the_finished_steps(done, total, elapsed_s, line):
    assert format_progress(done, total, "seeds", elapsed_s) == line


def test_the_estimate_is_an_upper_bound_if_the_search_may_stop_early(capsys):
    ProgressBar(4, "runs", iter([0, 20]).__next__, may_stop_early=True).update(2)
    assert capsys.readouterr().err.endswith("2 of 4 runs, up to 20 s left\n")


def test_a_log_gets_a_line_every_15_seconds(capsys):
    with ProgressBar(4, "runs", iter([0, 10, 20, 30]).__next__) as bar:
        for done in (1, 2, 3):
            bar.update(done, "1 found")
    line = "[##########          ] 2 of 4 runs, 1 found, about 20 s left\n"
    assert capsys.readouterr() == ("", line)


def test_a_terminal_shows_the_bar_at_once_and_erases_it_on_exit(monkeypatch):
    shown = []
    monkeypatch.setattr(progress, "is_terminal", lambda err: True)
    monkeypatch.setattr(output, "is_terminal", lambda err: True)
    monkeypatch.setattr(output, "_write", lambda text, err: shown.append(text))
    with ProgressBar(4, "runs", lambda: 0) as bar:
        bar.update(0)
        bar.update(1)
    assert shown == ["\r\x1b[K[                    ] 0 of 4 runs", "\r\x1b[K"]


def test_estimate_ends_at_the_deadline(capsys: pytest.CaptureFixture[str]) -> None:
    ProgressBar(1000, "runs", iter([0, 20]).__next__, deadline_s=30).update(2)
    assert capsys.readouterr().err.endswith("about 10 s left\n")
