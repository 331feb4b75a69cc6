"""Convert custom resources between their stored version and a served version.

A stored object may have an earlier schema or another version: it is pruned and defaulted for that
version, converted, and pruned again. Bytes that need none of this pass through. A conversion
webhook is called ahead of time and in batches, by ``Conversion.prepare``, so that decoding an
object never has to wait.
"""

from collections.abc import Callable, Iterable, Iterator

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, StatusError
from kube_actors.api.schema import validate_structure, without_defaults
from kube_actors.apiserver.custom.reviews import BadReview, converted, request
from kube_actors.apiserver.objects import decode_value, encode_value, splice
from kube_actors.apiserver.webhooks import (
    Hook,
    SimulatedBackend,
    WebhookClient,
    WebhookFailed,
    WebhookScript,
)

TIMEOUT_S = 30.0
OBJECTS_MAX = 500
"""The maximum number of objects in one ConversionReview."""


@frozen(eq=False)
class Conversion:
    """Converts custom resources between their stored version and the version of one request.

    ``kind`` is the requested version, ``storage`` the storage version. Objects written after
    revision ``since`` already conform to the current schemas. ``warnings`` are the request's; one
    is added if the conversion webhook is skipped because its pod is simulated.
    """

    kind: Kind
    storage: Kind
    since: int
    webhooks: WebhookClient
    uid: Callable[[], str]
    warnings: list[str] = attrs.field(factory=list)
    _converted: dict[bytes, bytes] = attrs.field(factory=dict, repr=False)
    _dropped: set[str] = attrs.field(factory=set, repr=False)
    """The paths of the fields that this request's simulated conversions have dropped."""

    @property
    def waits(self) -> bool:
        """True if the CRD has a conversion webhook, so that converting may need a network call."""
        return bool(self.kind.custom and self.kind.custom.conversion)

    def fits(self, value: bytes, revision: int) -> bool:
        """Check whether a stored custom resource can be served as it is, without conversion.

        That is so if it has the requested version and was written under the current schema.
        """
        return (not revision or revision > self.since) and value.startswith(_head(self.kind))

    def tree(self, value: bytes, revision: int) -> Object:
        """Return a stored object at the requested version, with its resourceVersion."""
        known = self._converted.get(value)
        if known is not None:
            return _numbered(orjson.loads(known), revision)
        obj = decode_value(value, 0)
        if not self.fits(value, revision):
            obj = self._coerced(obj)
            if obj["apiVersion"] != self.kind.api_version:
                obj = self._coerced({**obj, "apiVersion": self.kind.api_version}, defaults=False)
        return _numbered(obj, revision)

    def encode(self, value: bytes, revision: int) -> bytes:
        """Return a stored object as JSON at the requested version; decode it only if necessary."""
        if self.fits(value, revision):
            return splice(value, revision)
        return orjson.dumps(self.tree(value, revision))

    async def prepare(self, values: Iterable[bytes]) -> None:
        """Have the conversion webhook convert stored objects, so that later reads need not wait.

        The results are cached; results of earlier calls are dropped unless their object is in
        ``values``. Raises ``StatusError`` 500 on failure.
        """
        if not self.waits:
            return
        head = _head(self.kind)
        wanted = [value for value in dict.fromkeys(values) if not value.startswith(head)]
        known = {value: self._converted[value] for value in wanted if value in self._converted}
        self._converted.clear()
        self._converted.update(known)
        foreign = [value for value in wanted if value not in known]
        for start in range(0, len(foreign), OBJECTS_MAX):
            batch = foreign[start : start + OBJECTS_MAX]
            objects = [self._coerced(decode_value(value, 0)) for value in batch]
            made = await self._ask(objects, self.kind.api_version)
            self._converted.update(zip(batch, map(orjson.dumps, made), strict=True))

    async def to_stored(self, obj: Object) -> bytes:
        """Convert a custom resource from the requested to the storage version, and encode it.

        Raises ``StatusError`` 500 if the conversion webhook fails, or if it is simulated and the
        write would lose a field of the new or of the stored object.
        """
        if self.kind.api_version == self.storage.api_version:
            return encode_value(obj)
        if not self.waits:
            return encode_value(self._coerced({**obj, "apiVersion": self.storage.api_version}))
        metadata = {key: value for key, value in obj["metadata"].items() if key != _REVISION}
        (made,) = await self._ask([{**obj, "metadata": metadata}], self.storage.api_version)
        if self._dropped:
            raise StatusError(
                500,
                "",
                f"conversion webhook for {self.kind.plural}.{self.kind.group} is simulated, so "
                f"this write would lose {', '.join(sorted(self._dropped))}: write the object as "
                f"{self.storage.api_version}, or run the webhook in a real pod",
            )
        value = encode_value(self._coerced(made))
        # Convert back for the response, so that it shows what a later read would return.
        back = await self.converted(decode_value(value, 0), self.kind.api_version)
        self._converted[value] = orjson.dumps(back)
        return value

    async def converted(self, obj: Object, api_version: str) -> Object:
        """Convert an object to ``api_version`` through the webhook; raises ``StatusError`` 500."""
        (made,) = await self._ask([obj], api_version)
        return made

    def _coerced(self, obj: Object, *, defaults: bool = True) -> Object:
        """Prune and default an object, using the schema for its own apiVersion."""
        custom = self.kind.custom
        schema = custom.schemas.get(obj["apiVersion"]) if custom else None
        if schema is None:
            return obj
        version = obj["apiVersion"].rpartition("/")[2]
        schema = schema if defaults else without_defaults(schema)
        kind = attrs.evolve(self.kind, version=version, definition=schema)
        return validate_structure(kind, obj, strict="Ignore").obj

    async def _ask(self, objects: list[Object], wanted: str) -> list[Object]:
        custom = self.kind.custom
        assert custom is not None
        versions, uid = custom.conversion.get("conversionReviewVersions") or ["v1"], self.uid()
        group, _, version = objects[0]["apiVersion"].rpartition("/")
        prefix = f"conversion webhook for {group}/{version}, Kind={self.kind.kind}"
        try:
            hook = Hook.of(custom.conversion["clientConfig"])
            body = request(versions, objects, wanted, uid)
            try:
                answer = await self.webhooks.post(hook, body, timeout_s=TIMEOUT_S)
                made = converted(answer, versions, objects, wanted, uid)
            except SimulatedBackend as backend:
                await self._simulate(backend)
                made = [{**each, "apiVersion": wanted} for each in objects]
                for each in made:
                    self._dropped.update(_missing_paths(each, self._coerced(each, defaults=False)))
        except WebhookFailed as error:
            raise StatusError(500, "", f"{prefix} failed: {error}") from None
        except BadReview as error:
            raise StatusError(500, "", f"{prefix} {error}") from None
        return [self._coerced(each, defaults=False) for each in made]

    async def _simulate(self, backend: SimulatedBackend) -> None:
        """Run the scripted behaviour of a webhook with simulated pods; raises ``WebhookFailed``."""
        script = WebhookScript.of(backend.annotations)
        if not await script.play(TIMEOUT_S):
            raise WebhookFailed(script.message)
        text = (
            f"conversion webhook for {self.kind.plural}.{self.kind.group} was not called, so only "
            "apiVersion is changed and fields unknown to that version are not shown: "
            f"pod {backend.pod} is simulated{script.remark}"
        )
        if text not in self.warnings:
            self.warnings.append(text)


_REVISION = "resourceVersion"


def _missing_paths(whole: object, pruned: object, path: str = "") -> Iterator[str]:
    """Yield the paths of the fields of ``whole`` that ``pruned`` lacks."""
    if isinstance(whole, dict) and isinstance(pruned, dict):
        for key, value in whole.items():
            if key in pruned:
                yield from _missing_paths(value, pruned[key], f"{path}.{key}")
            elif value is not None:
                yield f"{path}.{key}".lstrip(".")
    elif isinstance(whole, list) and isinstance(pruned, list):
        for index, items in enumerate(zip(whole, pruned, strict=False)):
            yield from _missing_paths(*items, f"{path}[{index}]")


def _head(kind: Kind) -> bytes:
    return b'{"apiVersion":"%b",' % kind.api_version.encode()


def _numbered(obj: Object, revision: int) -> Object:
    if not revision:
        return obj
    metadata = {key: value for key, value in obj["metadata"].items() if key != _REVISION}
    return {**obj, "metadata": {_REVISION: str(revision), **metadata}}
