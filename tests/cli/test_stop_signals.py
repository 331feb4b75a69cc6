"""The first signal lets a foreground command stop gracefully, and the second cancels it."""

import signal

import anyio
import pytest

from kube_actors.cli.interrupts import termination_signals
from kube_actors.cli.signals import until_signal, wait_for_signal


@pytest.mark.anyio
@pytest.mark.real_time
async def test_only_the_second_signal_cancels() -> None:
    async def interrupt() -> None:
        signal.raise_signal(signal.SIGTERM)

    steps = []
    async with until_signal() as tasks:
        tasks.start_soon(interrupt)
        await wait_for_signal()
        steps.append("stopping")
        tasks.start_soon(interrupt)
        await anyio.sleep_forever()
    assert steps == ["stopping"]


def test_a_hangup_stops_a_command_except_under_nohup():
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        assert signal.SIGHUP in termination_signals()
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        assert signal.SIGHUP not in termination_signals()
    finally:
        signal.signal(signal.SIGHUP, before)
