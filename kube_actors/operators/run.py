"""One run: a fresh cluster, the operator, the story with its mishaps, and then the oracles."""

import logging
import math
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import anyio
from attrs import evolve

from kube_actors.actor.loop import unwrap_single
from kube_actors.cluster import Cluster, Timings
from kube_actors.operators.checks import failure, unknown_name
from kube_actors.operators.comparison import Mask, loss, written
from kube_actors.operators.injection import Injection
from kube_actors.operators.ledger import Ledger
from kube_actors.operators.lives import Lives
from kube_actors.operators.mishaps import Mishap
from kube_actors.operators.record import Key, Record, Remark, is_write, key_of
from kube_actors.operators.runners import Output, Stage
from kube_actors.operators.trial import BadTrial, Step, Trial
from kube_actors.operators.user import User
from kube_actors.simulation import determinism
from kube_actors.simulation.harness import describe_exception

_ALONE = Timings(store_tick_s=0.5)
"""One member has nobody to hear from, and its ticks would be most of what waiting costs."""
_START_S = 120.0


def live_through(
    trial: Trial,
    seed: int,
    mishaps: Sequence[Mishap] = (),
    faultless: Record | None = None,
    mask: Mask | None = None,
) -> Record:
    """Run it once, to its first breach; with ``faultless`` it must end as that did.

    Raises BadTrial for a story that the API refuses, InvalidConfig for the cluster.
    """
    run = _Run(trial, Record(seed), faultless, mask or Mask(trial.ignore))
    ours, crashes = logging.getLogger("kube_actors"), _Crashes(run.record)
    propagate, ours.propagate = ours.propagate, False
    ours.addHandler(crashes)
    try:
        with TemporaryDirectory(prefix="kube-actors-trial-") as directory:
            trial.operator.drive(partial(run.live, mishaps, Path(directory)), seed)
    except determinism.Nondeterminism as error:
        why = str(error).partition(" in a simulated run")[0]
        raise BadTrial(f"it cannot run on virtual time, for {why}: try it as a process") from None
    except determinism.Livelock as error:
        run.record.breaches["rest"] = f"it spins without waiting for anything: {error}"
    except ExceptionGroup as group:
        raise unwrap_single(group) from None
    finally:
        ours.removeHandler(crashes)
        ours.propagate = propagate
    return run.finished()


class _Crashes(logging.Handler):
    def __init__(self, record: Record) -> None:
        super().__init__(logging.ERROR)
        self._record = record

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and record.exc_info[1]:
            self._record.breaches.setdefault("ours", describe_exception(record.exc_info[1]))
        elif record.name.startswith("kube_actors.apiserver"):
            # What concerns secrets is logged without its exception.
            self._record.breaches.setdefault("ours", record.getMessage().partition("\n")[0])


def _idleness(record: Record) -> str:
    """An operator that does nothing would survive everything."""
    worked = any(is_write(line) and line.code < 300 for line in record.lines)
    for line in record.lines:
        if line.code == 403 and (is_write(line) or not worked):
            return f"`{line.about}` is forbidden to it"
    return (
        "" if worked else "it writes nothing: see its output in the report, or give it more quiet"
    )


class _Run:
    def __init__(self, trial: Trial, record: Record, faultless: Record | None, mask: Mask) -> None:
        self._trial, self.record, self._faultless, self._mask = trial, record, faultless, mask
        self._output = Output()

    async def live(self, mishaps: Sequence[Mishap], directory: Path) -> None:
        trial, operator = self._trial, self._trial.operator
        ledger = self._ledger = Ledger(trial, self.record)
        began_s = anyio.current_time()
        cluster = Cluster(
            trial.masters,
            trial.nodes,
            runtime="simulated",
            timings=_ALONE if trial.masters == 1 else Timings(),
            ready_timeout_s=_START_S * operator.pace,
            **operator.cluster_options(self.record.seed),
        )
        async with cluster, anyio.create_task_group() as tasks:
            tasks.start_soon(ledger.follow, cluster.store)
            self._user = User(cluster.client, faults=bool(mishaps))
            namespace, token = await self._user.prepare(trial)
            stage = Stage(cluster, tasks, directory, namespace, token, self._output, ledger.note)
            self._lives = Lives(operator, stage, ledger)
            self._injection = Injection(mishaps, stage, self._lives, ledger)
            ledger.relent = partial(self._injection.release, math.inf)
            self.record.happened = self._injection.happened
            cluster.app.faults.listeners += [ledger.hear, self._lives.hear, self._injection.hear]
            with ledger.story:
                tasks.start_soon(self._lives.run)
                await self._take(Step("the start"))
                there_before = set(ledger.state)
                for step in trial.steps:
                    await self._take(step)
                await self._judge()
                cluster.faults.heal()
                await self._clear_away(there_before)
            cluster.app.faults.listeners.clear()
            self.record.lasted_s = anyio.current_time() - began_s
            tasks.cancel_scope.cancel()

    def finished(self) -> Record:
        """Look for secrets in what the operator said, and take them out of all that is kept."""
        record = self.record
        record.log = self._output.getvalue().decode(errors="replace")
        for secret, key in self._ledger.secrets.items():
            if secret in record.log and "no-secret-logged" not in self._trial.without:
                record.breaches.setdefault("no-secret-logged", f"{key} is in its output")
            hidden = secret, f"‹{key}›"
            record.log = record.log.replace(*hidden)
            record.breaches = {
                name: text.replace(*hidden) for name, text in record.breaches.items()
            }
            record.moments = [
                m._replace(what=evolve(m.what, text=m.what.text.replace(*hidden)))
                if isinstance(m.what, Remark)
                else m
                for m in record.moments
            ]
        return record

    async def _take(self, step: Step) -> None:
        ledger, injection = self._ledger, self._injection
        if self._stuck():
            # As kubectl does, he waits for what he has deleted.
            ledger.relent()
            await self._until(finalizers=self._stuck)
        ledger.step += 1
        ledger.remark("user", step.text)
        injection.begin(step.text)
        await self._user.take(step)
        injection.taken()
        await self._rest()
        if injection.end():
            await self._rest()
            injection.release(ledger.step)

    async def _judge(self) -> None:
        ledger, trial, faultless = self._ledger, self._trial, self._faultless
        # What has not struck yet stays armed: the operator may be backing off.
        ledger.relent()
        if faultless is None:
            await self._linger()
            # By now the operator has installed whatever definitions it brings.
            for option, checks in (("expect", trial.expect), ("always", trial.always)):
                if problem := unknown_name(checks, ledger.objects):
                    raise BadTrial(f"{option}: {problem}")
        await self._until(
            finalizers=self._stuck,
            expect=lambda: failure(trial.expect, ledger.objects),
            same_end=lambda: self._differs(faultless) if faultless else "",
        )
        if faultless is None and trial.steps:
            ledger.breach("at-work", _idleness(self.record))
        self.record.end = dict(ledger.state)
        ledger.step += 1
        if faultless:
            ledger.breach("no-loss", loss(self.record, faultless, len(trial.steps)))
        elif "idempotent" not in trial.without:
            ledger.remark("user", "restart the operator")
            self._lives.kill()
            await self._until(idempotent=partial(self._differs, self.record))
        await anyio.lowlevel.checkpoint()

    async def _linger(self) -> None:
        """Not as long for every seed: then what merely counts time differs, and is masked."""
        before = len(self.record.changes)
        await anyio.sleep(self._trial.operator.linger_s * (1 + self.record.seed % 2 / 2))
        if written(self.record) & {each.key.resource for each in self.record.changes[before:]}:
            self._ledger.note("it writes long after it seemed at rest: more quiet would try more")

    async def _clear_away(self, there_before: set[Key]) -> None:
        def leaked() -> str:
            born = {(c.key, c.revision) for c in self.record.changes if c.before is None}
            writes = ((key_of(each), each.version) for each in self.record.lines if is_write(each))
            made = (key for key, _ in born.intersection(writes))
            left = sorted((self._ledger.state.keys() & made) - there_before)
            return f"{left[0]} is still there when all that the user made is gone" if left else ""

        # What a function has made is not known, and so cannot be cleared away.
        if self._user.made and not any(step.done for step in self._trial.steps):
            self._ledger.remark("user", "delete everything")
            await self._user.clear_away(there_before)
            await self._until(finalizers=self._stuck, no_leak=leaked)

    def _differs(self, other: Record) -> str:
        resources = written(self.record) | written(other)
        return self._mask.difference(self._ledger.state, other.end, resources)

    def _stuck(self) -> str:
        for key in sorted(self._user.deleted & self._ledger.state.keys()):
            metadata = self._ledger.state[key]["metadata"]
            if "deletionTimestamp" in metadata:
                return f"{key} does not go: its finalizers are {metadata.get('finalizers', [])}"
        return ""

    async def _until(self, **oracles: Callable[[], str]) -> None:
        """Wait for a rest in which none objects: an operator that backs off is quiet, too."""
        trial = self._trial
        deadline_s = anyio.current_time() + trial.settle_s * trial.operator.pace
        while True:
            await self._rest()
            said = ((name.replace("_", "-"), ask()) for name, ask in oracles.items())
            objection = next((s for s in said if s[1] and s[0] not in trial.without), None)
            if objection is None:
                return
            if anyio.current_time() >= deadline_s:
                self._ledger.breach(*objection)
                self._ledger.story.cancel()

    async def _rest(self) -> None:
        trial, ledger, pace = self._trial, self._ledger, self._trial.operator.pace
        ledger.stirred_s = began_s = awake_s = anyio.current_time()
        while (now_s := anyio.current_time()) < ledger.stirred_s + trial.quiet_s * pace:
            await anyio.sleep(look_s := trial.quiet_s * pace / 4)
            # On a starved machine it may be the cluster that has not had its turn.
            if self._lives.at_work or anyio.current_time() > now_s + 2 * look_s:
                ledger.stirred_s = anyio.current_time()
                awake_s += ledger.stirred_s - now_s
            if now_s > began_s + (_START_S + trial.settle_s) * pace and not self._lives.heard:
                return ledger.breach(
                    "alive", "it asks nothing of the API: does it read $KUBECONFIG?"
                )
            if now_s > min(awake_s, began_s + _START_S * pace) + trial.settle_s * pace:
                last = [line.about for line in self.record.lines if is_write(line)][-1:]
                return ledger.restless(f"there is no end of changes; its last write: {last}")
        return None
