"""A kubeconfig's ``exec`` credential plugin: its command line and its output.

The caller runs the program, blocking or not. Source: client-go's ``plugin/pkg/client/auth/exec``.
"""

import json
import math
import os
from collections.abc import Mapping
from datetime import datetime

from attrs import field, frozen

from kube_actors.client.kubeconfig.files import BadKubeconfig, Section

_VERSIONS = ("client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1")
_MODES = ("Never", "IfAvailable", "Always")


@frozen
class ExecCredential:
    """The credential that an exec plugin returned, valid until the Unix time ``expires_s``.

    It is a bearer token, a client key with its certificate in PEM format, or both.
    """

    token: str = field(default="", repr=False)
    key_pair: bytes = field(default=b"", repr=False)
    expires_s: float = -math.inf


@frozen
class ExecPlugin:
    """A kubeconfig's exec credential plugin, as a command line and extra environment variables.

    It may read from the terminal only if ``interactive`` is true.
    """

    argv: tuple[str, ...] = field(repr=False)
    env: Mapping[str, str] = field(repr=False)
    interactive: bool
    section: Section

    def start_error(self, error: OSError | ValueError) -> BadKubeconfig:
        """Make the error for a program that could not be started, with its installHint."""
        words = self.section.text("installHint").split()
        hint = " ".join("".join(filter(str.isprintable, word)) for word in words)
        return self.error(f"cannot be run: {getattr(error, 'strerror', error)}. {hint}".strip())

    def error(self, problem: str) -> BadKubeconfig:
        """Build a BadKubeconfig that names the plugin's program and its line in the kubeconfig."""
        return self.section.error(f"exec plugin {self.argv[0]} {problem}", "command")

    def parse(self, exit_code: int, output: bytes) -> ExecCredential:
        """Parse the ``ExecCredential`` that the plugin printed.

        Raises BadKubeconfig if the plugin failed or its output is invalid. The message never quotes
        the output, which may hold secrets.
        """
        if exit_code:
            raise self.error(f"failed with exit code {exit_code}")
        expected = self.section.text("apiVersion")
        try:
            printed = json.loads(output)
            token, key, certificate, end = (
                (printed["status"].get(name) or "").strip()
                for name in (
                    "token",
                    "clientKeyData",
                    "clientCertificateData",
                    "expirationTimestamp",
                )
            )
            expires_s = datetime.fromisoformat(end).timestamp() if end else math.inf
        except AttributeError, LookupError, RecursionError, TypeError, ValueError:
            raise self.error("printed no ExecCredential") from None
        if printed.get("apiVersion", expected) != expected:
            raise self.error(f"printed an apiVersion other than {expected}")
        if bool(key) != bool(certificate):
            raise self.error("printed only a certificate or a key, not both")
        if not (token or key) or not token.isprintable():
            raise self.error("printed no ExecCredential with a valid token or a certificate")
        return ExecCredential(token, f"{key}\n{certificate}".encode() if key else b"", expires_s)


def parse_exec(user: Section, cluster_info: Mapping[str, object]) -> ExecPlugin:
    """Validate the ``exec`` section of a kubeconfig user, and return its credential plugin.

    Raises BadKubeconfig.
    """
    section = Section(user.document, (*user.keys, "exec"), user.fields["exec"], user.label)
    command, version = section.text("command"), section.text("apiVersion")
    mode = section.text("interactiveMode") or "IfAvailable"
    if not command:
        raise section.error("exec needs a command")
    if version not in _VERSIONS:
        raise section.error(
            f"the apiVersion of exec must be {' or '.join(_VERSIONS)}", "apiVersion"
        )
    if mode not in _MODES:
        raise section.error(
            f"interactiveMode must be one of {', '.join(_MODES)}", "interactiveMode"
        )
    interactive = mode != "Never" and os.isatty(0)
    if mode == "Always" and not interactive:
        problem = "interactiveMode is Always, but standard input is not a terminal"
        raise section.error(problem, "interactiveMode")
    env = {}
    for index, each in enumerate(section.fields.get("env") or ()):
        if not each or not each.get("name"):
            raise section.error("a variable in the env of exec has no name", "env", index)
        env[each["name"]] = each.get("value") or ""
    spec: dict[str, object] = {"interactive": interactive}
    if section.fields.get("provideClusterInfo"):
        spec["cluster"] = cluster_info
    info = {"apiVersion": version, "kind": "ExecCredential", "spec": spec}
    env["KUBERNETES_EXEC_INFO"] = json.dumps(info, separators=(",", ":"))
    # A bare name is looked up in $PATH; anything else is relative to the kubeconfig.
    program = str(section.path("command")) if os.path.dirname(command) else command
    arguments = (each or "" for each in section.fields.get("args") or ())
    return ExecPlugin((program, *arguments), env, interactive, section)
