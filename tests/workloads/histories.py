"""Seeded histories of six clients and one server, shaped like those of a chaos run."""

from itertools import count
from random import Random

from attrs import evolve

from kube_actors.workloads import WORKLOADS, Call, Mix

CLIENTS = 6


def history_of(name, seed, size=200, unknown=0.1, stale=0.0, late=0.3):
    """Return a workload and its calls, which are valid unless ``stale`` is positive.

    ``unknown`` is the share of calls without an answer. Half of those take effect, of which the
    share ``late`` does so long afterwards. ``stale`` is the chance that the server's state rolls
    back before a request, in the last tenth of the history.
    """
    random = Random(seed)
    workload = WORKLOADS[name](Mix(keys=3, reads=0.4, cas=0.3))
    positions = count()
    calls, running, delayed, snapshots = [], {}, [], [{}]
    state = {}

    def invoke(client, request):
        position = next(positions)
        value = (request.expected, request.value) if request.function == "cas" else request.value
        where = f"{position / 1000:.3f} s, client {client} at db-{client % 3}"
        call = Call(client, request.function, value, request.key, position, where)
        call.began_s = position / 1000
        calls.append(call)
        return call

    def finish(call, outcome, result):
        position = next(positions)
        call.ended_s = position / 1000
        if outcome != "info":
            call.outcome = "fail" if result is False else outcome
            call.result = None if result is False else result
            call.returned = position

    while len(calls) < size or running:
        client = random.randrange(CLIENTS)
        if delayed and random.random() < 0.01:
            delayed.pop(random.randrange(len(delayed))).apply(state)
        if client not in running:
            if len(calls) < size:
                request = workload.generate(random, len(calls) + 1, client)
                running[client] = (request, invoke(client, request), [])
            continue
        request, call, results = running[client]
        if not results and random.random() < unknown:
            if random.random() < 0.5:
                if random.random() < late:
                    delayed.append(request)
                else:
                    request.apply(state)
            finish(call, "info", None)
        elif not results:
            if len(calls) > 0.9 * size and random.random() < stale:
                state = dict(random.choice(snapshots[-30:]))
            results.append(request.apply(state))
            snapshots.append(dict(state))
            continue
        else:
            finish(call, "ok", results[0])
        del running[client]
        workload.on_outcome(client, request, call.outcome, call.result)
    for request in workload.final_reads():
        while True:
            call = invoke(0, evolve(request, id=len(calls) + 1))
            call.final = True
            finish(call, "ok", request.apply(state))
            if call.result is None or not workload.drains:
                break
    return workload, calls
