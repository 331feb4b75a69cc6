"""The get and list verbs.

They read from the watch cache if it can serve the requested resourceVersion, and otherwise from the
store's history.
"""

from collections.abc import Mapping
from itertools import islice

import attrs

from kube_actors.api import errors
from kube_actors.api.selectors import (
    FieldSelector,
    check_fields,
    fields_of,
    parse_field_selector,
    parse_label_selector,
)
from kube_actors.apiserver.cache import Entry, ResourceCache, Selection, choose
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.freshness import catch_up, parse_revision
from kube_actors.apiserver.objects import (
    decode_token,
    encode_token,
    namespace_prefix,
    prefix_end,
    resource_prefix,
    split_key,
)
from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse
from kube_actors.apiserver.transaction import Stored
from kube_actors.apiserver.verbs.list_options import check_list
from kube_actors.apiserver.verbs.lists import Page, answer_stored
from kube_actors.store.messages import Compacted, FutureRevision, Range, Ranged

_STEP_MAX = 10_000
_LIST_EXPIRED = "The resourceVersion for the provided list is too old."
_CONTINUE_EXPIRED = (
    "The provided continue parameter is too old to display a consistent list result. "
    "You can start a new list without the continue parameter, or use the continue token in this "
    "response to retrieve the remainder of the results. Continuing with the provided token results "
    "in an inconsistent list - objects that were created, modified, or deleted between the time "
    "the first chunk was returned and now may show up in the list."
)


async def get(call: Call) -> ApiServerResponse:
    """Handle a get request for one object; raises ``StatusError`` 404."""
    call.warnings.extend(await catch_up(call.server, call.request.query.get("resourceVersion")))
    call.confirm_kind()
    entry = call.readable()[0].get(call.namespace, call.name)
    if entry is None:
        raise errors.not_found(call.kind, call.name)
    await call.prepare(entry.value)
    return call.answer_body(call.form().encode(entry.value, entry.revision))


def selection(call: Call) -> Selection:
    """Parse the query's label and field selectors; raises ``StatusError`` 400."""
    query = call.request.query
    fields = parse_field_selector(query.get("fieldSelector"))
    labels = parse_label_selector(query.get("labelSelector"))
    namespace, name = call.namespace, call.name
    custom = call.kind.custom
    declared = custom.selectable if custom else ()
    if not fields.empty:
        check_fields(call.kind, fields, declared=declared if custom else None)
        if call.kind.group == "events.k8s.io":
            fields = _core_event_fields(fields)
        # A name or namespace is looked up by key; nothing has to be decoded for it.
        name, fields = _taken_out(fields, "metadata.name", name)
        namespace, fields = _taken_out(fields, "metadata.namespace", namespace)
    if custom is None or fields.empty:
        return Selection(namespace, name, labels, fields)

    def read(entry: Entry) -> Mapping[str, str]:
        obj = call.served(Stored(entry.value, entry.revision))
        return fields_of(call.kind, obj, declared=declared)

    return Selection(namespace, name, labels, fields, read)


def _taken_out(fields: FieldSelector, field: str, known: str) -> tuple[str, FieldSelector]:
    wanted = fields.required(field)
    if not wanted or known not in ("", wanted):
        return known, fields
    rest = [t for t in fields.terms if (t.field, t.value, t.negated) != (field, wanted, False)]
    return wanted, FieldSelector(tuple(rest))


def _core_event_fields(fields: FieldSelector) -> FieldSelector:
    """Translate an events.k8s.io field selector to the field names of the stored core Events."""
    terms = []
    for term in fields.terms:
        name = term.field.replace("regarding.", "involvedObject.")
        name = {"reportingController": "reportingComponent"}.get(name, name)
        terms.append(attrs.evolve(term, field=name))
    return FieldSelector(tuple(terms))


async def list_objects(call: Call) -> AnyAnswer:
    """Handle a list request; raises ``StatusError`` 400, 410, 422 or 504."""
    return await answer_stored(call, await listed(call))


async def listed(call: Call) -> Page:
    """Read the page of objects that a list request's selectors and pagination options select.

    Raises ``StatusError`` 400, 410, 422 or 504.
    """
    query = call.request.query
    chosen = selection(call)
    limit = max(query.integer("limit") or 0, 0)
    query.integer("timeoutSeconds")
    version, match = query.get("resourceVersion"), query.get("resourceVersionMatch")
    token = query.get("continue")
    check_list(query)
    if token:
        if version not in ("", "0"):
            raise errors.bad_request(
                "specifying resource version is not allowed when using continue"
            )
        revision, after = decode_token(token)
        page = await _from_store(call, chosen, revision, after, limit)
    elif _is_exact(match, version, limit) and parse_revision(version) != call.server.cache.revision:
        page = await _from_store(call, chosen, parse_revision(version), b"", limit)
    else:
        call.warnings.extend(await catch_up(call.server, version))
        call.confirm_kind()
        cache, revision = call.readable()
        if chosen.read is not None:
            await call.prepare(*[entry.value for entry in cache.entries(chosen.namespace)])
            cache, revision = call.readable()
        page = await _from_cache(cache, revision, chosen, limit)
    await call.prepare(*(entry.value for entry in page.entries))
    return page


def _is_exact(match: str, version: str, limit: int) -> bool:
    """Check whether a list needs exactly this revision; a paginated list does by default."""
    return match == "Exact" or (not match and limit > 0 and version not in ("", "0"))


async def _from_cache(cache: ResourceCache, revision: int, chosen: Selection, limit: int) -> Page:
    remaining = None
    if limit and chosen.everything:
        count = cache.count(chosen.namespace)
        entries = list(islice(cache.entries(chosen.namespace), min(limit + 1, count)))
        remaining = count - limit
    else:
        entries = await choose(cache.within(chosen), chosen)
    if not limit or len(entries) <= limit:
        return Page(entries, revision)
    return Page(entries[:limit], revision, entries[limit - 1].key + b"\0", remaining)


async def _from_store(
    call: Call, chosen: Selection, revision: int, after: bytes, limit: int
) -> Page:
    """Read a page from the store at ``revision`` (0: latest), from key ``after`` (b"": the start).

    If selectors filter objects out, it reads ever larger batches until the page is full.
    """
    storage, entries = call.storage, list[Entry]()
    if chosen.namespace:
        prefix = namespace_prefix(storage.group, storage.plural, chosen.namespace)
    else:
        prefix = resource_prefix(storage.group, storage.plural)
    start, step = max(after, prefix), limit
    while True:
        ranged = await _range(call, Range(start, prefix_end(prefix), revision=revision, limit=step))
        revision = revision or ranged.revision
        if chosen.read is not None:
            await call.prepare(*(kv.value for kv in ranged.kvs))
        for kv in ranged.kvs:
            if limit and len(entries) == limit:
                break
            start = kv.key + b"\0"
            _, _, namespace, name = split_key(kv.key) or ("", "", "", "")
            entry = Entry(storage, kv.key, namespace, name, kv.value, kv.mod_revision)
            if chosen.matches(entry):
                entries.append(entry)
        more = ranged.more or (bool(ranged.kvs) and ranged.kvs[-1].key >= start)
        if not more:
            return Page(entries, revision)
        if len(entries) == limit:
            remaining = ranged.count - limit if chosen.everything else None
            return Page(entries, revision, start, remaining)
        step = min(2 * step, _STEP_MAX)


async def _range(call: Call, request: Range) -> Ranged:
    """Read a key range; raises ``StatusError`` 410 if compacted, 504 for a future revision.

    For a continued list, the 410 includes a token that resumes at the latest revision.
    """
    try:
        return await call.server.store.range(request)
    except Compacted:
        if call.request.query.get("continue"):
            raise errors.expired(_CONTINUE_EXPIRED, encode_token(0, request.key)) from None
        raise errors.expired(_LIST_EXPIRED) from None
    except FutureRevision:
        raise errors.too_new(request.revision, call.server.cache.revision) from None
