"""Turns a kubeconfig user into a TLS context and auth headers, renewed as client-go does."""

import ssl
import tempfile
from base64 import b64encode
from contextlib import suppress
from pathlib import Path

from kube_actors.client.kubeconfig.client_config import ClientConfig, content
from kube_actors.client.kubeconfig.exec_plugin import ExecCredential, ExecPlugin
from kube_actors.client.kubeconfig.files import BadKubeconfig
from kube_actors.serialization import InputError, read_text, trusting, write_private

_BAD_PAIR = "not a matching client certificate and unencrypted key in PEM format"


class Credentials:
    """The current TLS context and authentication headers of a kubeconfig user.

    Before each request, call ``plugin_due``. If it returns an exec plugin, run that and pass its
    result to ``accept``. Then send ``headers()`` with the request, and call ``rejected`` if the
    response is a 401. The constructor raises BadKubeconfig if the credentials cannot be loaded.
    """

    def __init__(self, config: ClientConfig) -> None:
        self._config = config
        self._issued = ExecCredential()
        self._token = config.user.text("token").strip()
        self.tls = _trust(config)
        self._load_certificate()
        self.headers()

    def plugin_due(self, now_s: float) -> ExecPlugin | None:
        """Return the exec credential plugin if it must run before the next request, else None.

        It must run when there is no credential from it yet, or the last one has expired or was
        rejected.
        """
        return self._config.plugin if now_s >= self._issued.expires_s else None

    def accept(self, plugin: ExecPlugin, exit_code: int, output: bytes) -> None:
        """Adopt the token or certificate that an exec plugin printed. Raises BadKubeconfig."""
        issued = plugin.parse(exit_code, output)
        if issued.key_pair and not self._present(issued.key_pair):
            raise plugin.error(f"printed invalid credentials: {_BAD_PAIR}")
        self._issued, self._token = issued, issued.token

    def headers(self) -> list[tuple[str, str]]:
        """Return the headers that authenticate a request; a token file is read each time."""
        user = self._config.user
        if path := user.path("tokenFile"):
            # A file that is being replaced may be absent or empty: the last token stays in use.
            try:
                self._token = read_text(path).strip() or self._token
            except InputError as error:
                if not self._token:
                    raise user.error(f"unable to read tokenFile {error}", "tokenFile") from None
            if not self._token:
                raise user.error(f"tokenFile {path} is empty", "tokenFile")
        if not self._token.isprintable():
            raise user.error("the token contains a line break or control character", "token")
        value = f"Bearer {self._token}" if self._token else ""
        if user.text("username"):
            pair = f"{user.text('username')}:{user.text('password')}"
            value = f"Basic {b64encode(pair.encode()).decode()}"
        return [*([("authorization", value)] if value else ()), *self._config.impersonation]

    def rejected(self, headers: list[tuple[str, str]]) -> None:
        """Handle a 401: reload the client certificate, and have the exec plugin run again.

        ``headers`` are the authentication headers of the failed request. If they differ from the
        current ones, the credentials have already been renewed, and nothing happens.
        """
        with suppress(BadKubeconfig):
            if headers == self.headers():
                self._issued = ExecCredential()
                self._load_certificate()

    def _load_certificate(self) -> None:
        user = self._config.user
        certificate = content(user, "client-certificate")
        if certificate and not self._present(content(user, "client-key") + b"\n" + certificate):
            raise user.error(_BAD_PAIR)

    def _present(self, key_pair: bytes) -> bool:
        # The ssl module takes a chain from files only.
        with tempfile.TemporaryDirectory() as scratch:
            write_private(Path(scratch, "pair"), key_pair)
            try:
                # With no password given, OpenSSL would prompt for one.
                self.tls.load_cert_chain(Path(scratch, "pair"), password="")
            except ssl.SSLError:
                return False
        return True


def _trust(config: ClientConfig) -> ssl.SSLContext:
    cluster = config.cluster
    if cluster.fields.get("insecure-skip-tls-verify") or config.server.startswith("http:"):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        return tls
    authority = content(cluster, "certificate-authority")
    name = "certificate-authority" + ("" if cluster.text("certificate-authority") else "-data")
    # An empty file must not turn into trust in the machine's own roots.
    if authority.strip() or not cluster.text(name):
        with suppress(ValueError):
            return trusting(authority)
    raise cluster.error(f"{name} holds no certificate in PEM format", name)
