"""Parsing of ``extenders`` in the scheduler configuration."""

import ssl
from importlib.util import find_spec

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.configuration.process import seconds
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.serialization import Malformed


@frozen
class _Managed:
    name: str
    ignored_by_scheduler: bool = False


@frozen
class _Tls:
    insecure: bool = False
    ca_file: str | None = None
    cert_file: str | None = None
    key_file: str | None = None


@frozen
class GivenExtender:
    """An ``extenders`` entry as written in the file."""

    url_prefix: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    preempt_verb: str = ""
    bind_verb: str = ""
    weight: int = 0
    enableHTTPS: bool = False  # noqa: N815
    tls_config: _Tls = _Tls()
    http_timeout: str = "5s"
    node_cache_capable: bool = False
    managed_resources: tuple[_Managed, ...] = ()
    ignorable: bool = False


def extender_of(given: GivenExtender, path: str) -> Extender:
    """Validate an ``extenders`` entry of the configuration file and convert it to settings.

    Raises Malformed if it is invalid. ``path`` is the entry's field path, for that error.
    """
    if find_spec("httpx") is None:
        raise Malformed(path, "needs an extra: pip install 'kube-actors[extenders]'")
    if not given.url_prefix.startswith(("http://", "https://")):
        raise Malformed(f"{path}.urlPrefix", "must begin with http:// or https://")
    if given.prioritize_verb and given.weight <= 0:
        raise Malformed(f"{path}.weight", "must have a positive weight applied to it")
    return Extender(
        url=given.url_prefix,
        filter_verb=given.filter_verb,
        prioritize_verb=given.prioritize_verb,
        bind_verb=given.bind_verb,
        preempt_verb=given.preempt_verb,
        weight=given.weight,
        timeout_s=seconds(given.http_timeout, f"{path}.httpTimeout") or 5.0,
        node_cache_capable=given.node_cache_capable,
        ignorable=given.ignorable,
        resources=frozenset(each.name for each in given.managed_resources),
        ignored_by_scheduler=frozenset(
            m.name for m in given.managed_resources if m.ignored_by_scheduler
        ),
        tls=_tls(given, f"{path}.tlsConfig"),
    )


def _tls(given: GivenExtender, path: str) -> ssl.SSLContext:
    tls = given.tls_config
    try:
        context = ssl.create_default_context(cafile=tls.ca_file)
        if tls.cert_file:
            context.load_cert_chain(tls.cert_file, tls.key_file)
    except OSError as error:
        raise Malformed(path, str(error)) from None
    # As in kube-scheduler, enableHTTPS without a CA file skips certificate verification.
    if tls.insecure or (given.enableHTTPS and not tls.ca_file):
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context
