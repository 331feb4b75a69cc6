"""Old functions of ``kube_actors.etcd``."""

import ssl


def tls_context(certificate_chain: str, key: str, client_authority: str | None) -> ssl.SSLContext:
    """Make the ``tls`` argument of ``serve_etcd`` from PEM files.

    With ``client_authority``, clients must present a certificate that it signed.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(["h2"])
    context.load_cert_chain(certificate_chain, key)
    if client_authority is not None:
        context.load_verify_locations(client_authority)
        context.verify_mode = ssl.CERT_REQUIRED
    return context
