"""The queue: who waits, who does not, what is dropped, and that an end loses nothing."""

import anyio
import attrs
import pytest

from kube_actors.actor import Clock, Metrics
from kube_actors.apiserver.audit import AuditConfig, AuditWriter, MemoryLog, read_policy
from kube_actors.apiserver.metrics.requests import MEANINGS

POLICY = read_policy(b"apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]")


@attrs.define
class SlowLog(MemoryLog):
    """Writes when it is let to; fails with ``error`` if there is one."""

    lines: list[bytes] = attrs.field(factory=list)
    gate: anyio.Event = attrs.field(factory=anyio.Event)
    error: OSError | None = None

    async def write(self, lines: list[bytes], now_s: float) -> None:
        await self.gate.wait()
        if self.error is not None:
            raise self.error
        self.lines += lines


def writer(sink: MemoryLog, *, blocking: bool, queue_max: int = 2) -> tuple[AuditWriter, Metrics]:
    metrics = Metrics(MEANINGS)
    config = AuditConfig(policy=POLICY, sink=sink, blocking=blocking, queue_max=queue_max)
    return AuditWriter(config, Clock(0.0), metrics.count), metrics


@pytest.mark.anyio
async def test_while_blocking_nobody_goes_on_before_the_line_is_written() -> None:
    sink = SlowLog()
    log, _ = writer(sink, blocking=True)
    done: list[bytes] = []

    async def add(line: bytes) -> None:
        await log.add(line)
        assert line in sink.lines
        done.append(line)

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        for number in range(7):
            tasks.start_soon(add, b"%d" % number)
        await anyio.sleep(1)
        assert done == []
        sink.gate.set()
        await anyio.sleep(1)
        assert sorted(done) == [b"%d" % number for number in range(7)]
        tasks.cancel_scope.cancel()


@pytest.mark.anyio
async def test_without_blocking_a_full_queue_drops_and_counts() -> None:
    sink = SlowLog()
    log, metrics = writer(sink, blocking=False)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        await log.add(b"0")
        await anyio.sleep(1)
        for number in range(1, 6):
            await log.add(b"%d" % number)
        sink.gate.set()
        await anyio.sleep(1)
        assert sink.lines == [b"0", b"1", b"2"]
        text = metrics.exposition()
        assert 'apiserver_audit_error_total{plugin="buffered"} 3' in text
        assert "apiserver_audit_event_total 6" in text
        tasks.cancel_scope.cancel()


@pytest.mark.anyio
@pytest.mark.parametrize("blocking", [True, False])
async def test_what_waits_when_the_writer_ends_is_written_and_what_comes_later_too(
    blocking: bool,
) -> None:
    sink = SlowLog()
    log, _ = writer(sink, blocking=blocking)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        log.add_now(b"1")
        await anyio.sleep(1)
        log.add_now(b"2")
        tasks.cancel_scope.cancel()
    await log.add(b"3")
    assert sink.lines == [b"2", b"3"]


@pytest.mark.anyio
async def test_ends_that_cannot_wait_are_taken_while_blocking_however_many_wait() -> None:
    sink = SlowLog()
    log, _ = writer(sink, blocking=True, queue_max=1)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        for number in range(5):
            log.add_now(b"%d" % number)
        sink.gate.set()
        await anyio.sleep(1)
        assert len(sink.lines) == 5
        tasks.cancel_scope.cancel()


@pytest.mark.anyio
async def test_a_disk_that_fails_is_said_once_counted_and_keeps_nobody(
    caplog: pytest.LogCaptureFixture,
) -> None:
    sink = SlowLog()
    sink.error = OSError(28, "No space left on device")
    sink.gate.set()
    log, metrics = writer(sink, blocking=True)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        for number in range(3):
            await log.add(b"%d" % number)
        sink.error = None
        await log.add(b"4")
        tasks.cancel_scope.cancel()
    assert sink.lines == [b"4"]
    assert 'apiserver_audit_error_total{plugin="log"} 3' in metrics.exposition()
    assert [record.levelname for record in caplog.records] == ["ERROR"]


@pytest.mark.anyio
async def test_a_queue_of_few_lines_is_full_when_they_are_long() -> None:
    sink, line = SlowLog(), bytes(16 << 20)
    log, _ = writer(sink, blocking=False, queue_max=100)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(log.run)
        sink.gate.set()
        for written in (4, 8):
            for _ in range(10):
                log.add_now(line)
            await anyio.sleep(1)
            assert len(sink.lines) == written
        tasks.cancel_scope.cancel()
