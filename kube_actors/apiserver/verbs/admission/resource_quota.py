"""ResourceQuota admission: usage is charged in the transaction that stores the object.

If two writers race, on any masters, the second finds the quota changed and is checked again, so
stored objects never exceed it. One internal key per namespace is written whenever its quota specs
change. Writes are conditional on that key, which stops a writer that has not seen a new quota. That
condition is the only cost for a namespace without quotas. Decreases in usage are left to the quota
controller.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import lru_cache, partial

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob
from kube_actors.api import Object, errors
from kube_actors.api.quotas import charged, is_counted
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.objects import encode_value, namespace_prefix, prefix_end
from kube_actors.apiserver.transaction import GUARDS_MAX, range_unchanged_since, unchanged
from kube_actors.apiserver.verbs.allocation import NOTHING, TxnAdditions
from kube_actors.store.messages import (
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    Put,
    Range,
    Ranged,
    TxnDone,
)

_QUOTAS = "resourcequotas"
_ATTEMPTS = 64
"""Retry limit. An attempt fails only if another writer succeeded, so it is rarely reached."""


def terms_key(namespace: str) -> bytes:
    """Return the internal key that is written whenever a namespace's quota specs change."""
    return f"/reservations/quotas/{namespace}".encode()


async def stored_within_quotas(
    call: Call, obj: Object, store: Callable[[TxnAdditions], Awaitable[TxnDone]]
) -> TxnDone:
    """Create an object and charge its namespace's quotas in the same transaction.

    The callback ``store`` runs that transaction. It is passed the quotas' conditions, writes and
    reads, and must add them; the results of those reads must start at index 1 of the responses.
    ``store`` is called again if a quota changed meanwhile. Otherwise its result is returned, even
    if the transaction failed. Raises ``StatusError`` 403 if a quota is exceeded, 409 if contention
    uses up all retries.
    """
    if not call.namespace or not is_counted(call.kind):
        return await store(NOTHING)
    found = await call.confirmed(partial(_evaluate, call, obj))
    if not found.quotas:
        return await store(found.placed)
    async with call.server.turns.of(call.namespace) as known:
        for _ in range(_ATTEMPTS):
            found = _evaluate(call, obj, known=known)
            done = await store(found.placed)
            if done.succeeded:
                known.update({each.name: _at(each, done.revision) for each in found.charged})
                return done
            if not await _learned(call, found, done, known):
                return done
    raise errors.conflict(errors.Resource("", _QUOTAS, "ResourceQuota"), found.quotas[0].name)


async def _learned(
    call: Call, found: "_QuotaCheck", done: TxnDone, known: dict[str, Entry]
) -> bool:
    """Update ``known`` from a failed transaction's reads; return whether any quota changed."""
    changed = False
    for quota, answer in zip(found.quotas, done.responses[1:], strict=False):
        assert isinstance(answer, Ranged)
        if not answer.kvs:
            await call.server.wait_for_cache(done.revision)
            changed = True
        elif answer.kvs[0].mod_revision != quota.revision:
            known[quota.name] = _at(quota, answer.kvs[0].mod_revision, bytes(answer.kvs[0].value))
            changed = True
    return changed


def _at(entry: Entry, revision: int, value: bytes | None = None) -> Entry:
    """Return an entry of the same object at another revision."""
    value = entry.value if value is None else value
    return Entry(entry.kind, entry.key, entry.namespace, entry.name, value, revision)


async def check(call: Call, obj: Object) -> None:
    """Raise ``StatusError`` 403 if a new object would exceed a ResourceQuota, for a dry run.

    Nothing is charged to the quota.
    """
    if call.namespace and is_counted(call.kind):
        await call.confirmed(partial(_evaluate, call, obj))


def on_update(call: Call, new: Object, old: Object) -> TxnAdditions:
    """Check an update against quotas; return the conditions and writes to add to its transaction.

    Raises ``StatusError`` 403.
    """
    if not call.namespace or call.shown is not None:
        return NOTHING
    if call.kind.plural == _QUOTAS and not call.kind.group and not call.target.subresource:
        return TxnAdditions(writes=(_new_terms(call.namespace),))
    return _evaluate(call, new, old).placed


def on_delete(call: Call, old: Object) -> TxnAdditions:
    """Return the quota bookkeeping to add to the transaction that deletes ``old``.

    It consists of conditions and writes, and is empty unless ``old`` is a ResourceQuota or a
    Namespace.
    """
    if call.kind.group or call.kind.plural not in (_QUOTAS, "namespaces"):
        return NOTHING
    if call.kind.plural == "namespaces":
        return TxnAdditions(writes=(DeleteRange(terms_key(old["metadata"]["name"])),))
    # A namespace with many quotas is guarded by a key range, which cannot detect a deletion, so
    # write ``terms_key``. With few quotas, avoid that put: a full store would reject it.
    cache, namespace = call.server.cache, old["metadata"]["namespace"]
    if cache.resource("", _QUOTAS).count(namespace) > GUARDS_MAX:
        return TxnAdditions(writes=(_new_terms(namespace),))
    return TxnAdditions((_same_terms(namespace, cache.revision),))


@frozen
class _QuotaCheck:
    """The result of a quota check: the affected quotas before and after the new usage is added.

    ``quotas`` are as read and ``charged`` as updated. ``placed`` is what to add to the transaction.
    """

    placed: TxnAdditions
    quotas: tuple[Entry, ...] = ()
    charged: tuple[Entry, ...] = ()


_FREE = _QuotaCheck(NOTHING)


@lru_cache(maxsize=16)
def _unless_new_terms(namespace: str, revision: int) -> _QuotaCheck:
    return _QuotaCheck(TxnAdditions((_same_terms(namespace, revision),)))


def _evaluate(
    call: Call, new: Object, old: Object | None = None, *, known: Mapping[str, Entry] | None = None
) -> _QuotaCheck:
    cache = call.server.cache
    quotas = cache.resource("", _QUOTAS)
    if not len(quotas) and call.kind.plural != _QUOTAS:
        return _FREE if old is not None else _unless_new_terms(call.namespace, cache.revision)
    seen = {each.name: each for each in quotas.entries(call.namespace)}
    for name, entry in (known or {}).items():
        if name in seen and entry.revision > seen[name].revision:
            seen[name] = entry
    # Decode quotas lazily: most updates do not increase usage and never need them.
    trees, now_s = (entry.decode() for entry in seen.values()), call.server.clock.now()
    changed = charged(trees, call.kind, new, old, subresource=call.target.subresource, now_s=now_s)
    if not changed and old is not None:
        return _FREE
    before = tuple(seen[quota["metadata"]["name"]] for quota in changed)
    after = tuple(
        _at(entry, 0, encode_value(quota)) for entry, quota in zip(before, changed, strict=True)
    )
    writes = [Put(entry.key, Blob(entry.value)) for entry in after]
    if old is None and call.kind.plural == _QUOTAS:
        writes.append(_new_terms(call.namespace))
    guards = [_same_terms(call.namespace, cache.revision)]
    if len(before) <= GUARDS_MAX:
        guards += (unchanged(entry.key, entry.revision) for entry in before)
    else:
        prefix = namespace_prefix("", _QUOTAS, call.namespace)
        guards.append(range_unchanged_since(prefix, prefix_end(prefix), cache.revision))
    reads = tuple(Range(entry.key) for entry in before)
    return _QuotaCheck(TxnAdditions(tuple(guards), tuple(writes), reads), before, after)


def _same_terms(namespace: str, revision: int) -> Compare:
    key = terms_key(namespace)
    return Compare(key, CompareTarget.MOD, CompareResult.LESS, revision + 1)


def _new_terms(namespace: str) -> Put:
    return Put(terms_key(namespace), Blob(b"{}"))
