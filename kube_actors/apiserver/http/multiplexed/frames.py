"""Split HTTP/2 input at frame boundaries, so that other tasks run between costly frames. Pure."""

from collections.abc import Iterator

from kube_actors.net.grpc import link

_PREFACE_BYTES, _HEAD_BYTES, _FRAME_BYTES_MAX = 24, 9, 16 * 1024
_HEADERS, _SETTINGS, _PUSH_PROMISE, _GOAWAY, _CONTINUATION = 1, 4, 5, 7, 9
_SETTINGS_BYTES_MAX = 6 * 32


class Frames:
    """Splits a client's input into HTTP/2 frames (RFC 9113, 4.1), and rejects oversized ones.

    Without this check, the ``h2`` library would buffer a frame of up to 16 MB.
    """

    def __init__(self, head_bytes_max: int) -> None:
        self._head_bytes_max = head_bytes_max
        self._rest = b""
        self._begun = False
        self._block_bytes = 0

    def cut(self, data: bytes) -> Iterator[tuple[bytes, bool]]:
        """Split received bytes into HTTP/2 frames; yield each with whether it carries headers.

        Raises ``LinkBroken`` if a frame is too large.
        """
        data, at = self._rest + data, 0
        if not self._begun and len(data) >= _PREFACE_BYTES:
            self._begun, at = True, _PREFACE_BYTES
            yield data[:at], False
        while self._begun and len(data) - at >= _HEAD_BYTES:
            size, kind = int.from_bytes(data[at : at + 3]), data[at + 3]
            if size > (_SETTINGS_BYTES_MAX if kind == _SETTINGS else _FRAME_BYTES_MAX):
                raise link.LinkBroken(f"a frame of {size} bytes is too large")
            end = at + _HEAD_BYTES + size
            if end > len(data):
                break
            self._block_bytes = size + (self._block_bytes if kind == _CONTINUATION else 0)
            fields = kind in (_HEADERS, _PUSH_PROMISE, _CONTINUATION)
            if fields and self._block_bytes > self._head_bytes_max:
                raise link.LinkBroken("request header fields too large")
            # Drop GOAWAY: after it, ``h2`` would send no pending responses. The client will
            # disconnect anyway.
            yield b"" if kind == _GOAWAY else data[at:end], fields
            at = end
        self._rest = data[at:]
