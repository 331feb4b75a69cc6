"""The bits of a socket's state, beside those of ``poll``. The host and the guest share them."""

CONNECTED = 1 << 16
PLAINTEXT = 1 << 17
"""The peer expects no TLS handshake."""
