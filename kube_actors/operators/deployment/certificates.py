"""Webhook certificates that replace those of cert-manager, OLM or a hook Job. Pure."""

from base64 import b64decode, b64encode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from random import Random
from typing import Any

from attrs import frozen

from kube_actors.api import Object
from kube_actors.apiserver.auth import YEAR_S, KeyPair, create_authority, issue_server

_VALID = {"now_s": 30 * YEAR_S, "valid_s": 100 * YEAR_S}
"""The validity of the webhook certificates: 2000 to 2100.

This covers the machine's clock and the simulated clock of every seed.
"""


@frozen
class Certificates:
    """A serving certificate with its key, and the PEM certificate of its authority."""

    serving: KeyPair
    authority_pem: bytes

    def file(self, name: str) -> bytes:
        """Return the key, CA certificate or serving certificate, as the file ``name`` suggests."""
        name = name.lower()
        if "key" in name:
            return self.serving.key_pem
        return self.authority_pem if name.startswith("ca") else self.serving.certificate_pem

    def files(self, paths: Sequence[str]) -> dict[str, bytes]:
        """Map each path to the key or certificate that its file name suggests."""
        return {path: self.file(path.rpartition("/")[2]) for path in paths}

    def secret(self, namespace: str, name: str, keys: Sequence[str] = ()) -> Object:
        """Return a TLS Secret with the data keys of cert-manager and certgen, plus ``keys``."""
        names = ("tls.crt", "tls.key", "ca.crt", "cert", "key", "ca", *keys)
        return {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name, "namespace": namespace},
            "type": "kubernetes.io/tls",
            "data": {name: b64encode(self.file(name)).decode() for name in names},
        }

    def inject(self, client_config: Object) -> None:
        """Add this CA to the ``caBundle`` of a webhook's ``clientConfig``."""
        bundle = b""
        with suppress(ValueError, TypeError):
            bundle = b64decode(client_config.get("caBundle") or "")
        existing_pem = bundle.strip() + b"\n" if b"BEGIN CERTIFICATE" in bundle else b""
        client_config["caBundle"] = b64encode(existing_pem + self.authority_pem).decode()


def make_certificates(hosts: Sequence[str]) -> Certificates:
    """Return certificates for ``hosts``.

    The keys are the same every time, so that runs repeat. Only the test's cluster trusts the
    certificates.
    """
    entropy = Random("webhook certificates").randbytes
    authority = create_authority("kube-actors test webhooks", entropy=entropy, **_VALID)
    names = list(dict.fromkeys((*hosts, "localhost", "127.0.0.1")))
    serving = issue_server(authority, "webhook", names, entropy=entropy, **_VALID)
    return Certificates(serving, authority.certificate_pem)


def client_configs(objects: Sequence[Object]) -> Iterator[Object]:
    """Yield the ``clientConfig`` of every admission and conversion webhook."""
    for obj in objects:
        if obj["kind"] == "CustomResourceDefinition":
            conversion = (obj.get("spec") or {}).get("conversion") or {}
            webhooks: Any = [conversion.get("webhook") or {}]
        else:
            webhooks = obj.get("webhooks") if obj["kind"].endswith("WebhookConfiguration") else []
        yield from (
            webhook["clientConfig"] for webhook in webhooks or () if webhook.get("clientConfig")
        )
