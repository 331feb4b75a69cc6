"""The active admission webhooks, recompiled when a configuration changes, in name order."""

from collections.abc import Container, Mapping
from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.apiserver.admission.expressions import Conditions
from kube_actors.apiserver.admission.matching import MatchCriteria
from kube_actors.apiserver.cache import WatchCache

_GROUP = "admissionregistration.k8s.io"
_TIMEOUT_S = 10


@frozen(eq=False)
class Webhook:
    """One webhook of a webhook configuration; ``client`` is its ``clientConfig``.

    ``annotations`` are those of the configuration. If the webhook's pods are simulated, no server
    runs, and these annotations specify its response.
    """

    configuration: str
    name: str
    criteria: MatchCriteria
    conditions: Conditions
    client: Mapping[str, Any] = field(repr=False)
    versions: tuple[str, ...]
    ignores_failure: bool
    timeout_s: int
    allows_dry_run: bool
    may_reinvoke: bool
    annotations: Mapping[str, str] = field(factory=dict, repr=False)

    @classmethod
    def of(
        cls,
        configuration: str,
        hook: Mapping[str, Any],
        annotations: Mapping[str, str] | None = None,
    ) -> "Webhook":
        """Parse one webhook of a stored configuration."""
        from kube_actors.api.cel.admission import WEBHOOK

        failure = hook.get("failurePolicy") or "Fail"
        return cls(
            configuration=configuration,
            name=hook["name"],
            criteria=MatchCriteria.of_webhook(hook),
            conditions=Conditions.of(hook.get("matchConditions"), WEBHOOK, failure),
            client=hook.get("clientConfig") or {},
            versions=tuple(hook.get("admissionReviewVersions") or ()),
            ignores_failure=failure == "Ignore",
            timeout_s=hook.get("timeoutSeconds") or _TIMEOUT_S,
            allows_dry_run=hook.get("sideEffects") in ("None", "NoneOnDryRun"),
            may_reinvoke=hook.get("reinvocationPolicy") == "IfNeeded",
            annotations=annotations or {},
        )


class _Registered:
    """The compiled mutating or validating webhooks, kept in sync with the watch cache."""

    def __init__(self, plural: str, *, is_enabled: bool = True) -> None:
        self._plural, self._is_enabled = plural, is_enabled
        self._version = -1
        self._compiled: dict[str, tuple[int, tuple[Webhook, ...]]] = {}
        self._all: tuple[Webhook, ...] = ()

    def current(self, cache: WatchCache) -> tuple[Webhook, ...]:
        """Return the webhooks, ordered by the names of their configurations."""
        configurations = cache.resource(_GROUP, self._plural)
        if configurations.version != self._version and self._is_enabled:
            known, self._compiled = self._compiled, {}
            for entry in configurations.entries():
                found = known.get(entry.name)
                if found is None or found[0] != entry.revision:
                    found = entry.revision, _webhooks(entry.decode())
                self._compiled[entry.name] = found
            self._all = tuple(each for _, hooks in self._compiled.values() for each in hooks)
            self._version = configurations.version
        return self._all


def _webhooks(configuration: Object) -> tuple[Webhook, ...]:
    metadata, hooks = configuration["metadata"], configuration.get("webhooks") or ()
    return tuple(Webhook.of(metadata["name"], hook, metadata.get("annotations")) for hook in hooks)


@frozen(eq=False)
class AdmissionWebhooks:
    """The mutating and validating admission webhooks that one apiserver calls."""

    mutating: _Registered = field(factory=lambda: _Registered("mutatingwebhookconfigurations"))
    validating: _Registered = field(factory=lambda: _Registered("validatingwebhookconfigurations"))

    @classmethod
    def without(cls, disabled_plugins: Container[str]) -> "AdmissionWebhooks":
        """Return the webhooks of an apiserver that may have disabled either admission plugin."""
        mutating, validating = (
            _Registered(
                f"{phase.lower()}webhookconfigurations",
                is_enabled=f"{phase}AdmissionWebhook" not in disabled_plugins,
            )
            for phase in ("Mutating", "Validating")
        )
        return cls(mutating, validating)
