"""Tests of the time range that a run's timeline shows first."""

from kube_actors.campaign import Recording
from kube_actors.campaign.report.opening import choose_opening


def busy_run() -> Recording:
    """Return a recording with one message per second, and a violation at 1,000 s."""
    recording = Recording()
    for second in range(1000):
        recording.message(second, second, "a", "b", second + 0.5, "Ping")
    recording.violation(1000, 1000, "a", "agreement")
    return recording


def test_the_timeline_initially_shows_the_last_faults_before_the_violation() -> None:
    assert choose_opening(Recording()) is None
    recording = busy_run()
    assert choose_opening(recording) == (960, 1000, "the time before the violation")
    recording.window("a", 100, None, "partition")
    assert choose_opening(recording) == (100, 300, "the last fault; the violation is at 1000.000 s")
    for begin_s in (900, 950, 2000):
        recording.window("a", begin_s, None, "pause")
    assert choose_opening(recording) == (900, 1000, "from the last faults to the violation")


def test_the_timeline_initially_shows_a_disk_record_lost_after_the_node_sent_messages() -> None:
    recording = busy_run()
    recording.window("a", 990, None, "pause")
    recording.event(0, 980, "b", "lost", since_s=979, outputs=0)
    assert choose_opening(recording)[:2] == (979, 1000)
    recording.event(0, 910, "a", "lost", since_s=905, outputs=1)
    caption = "from the loss of records on a to the violation"
    assert choose_opening(recording) == (905, 1000, caption)
