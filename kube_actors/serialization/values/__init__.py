"""Serialization of users' own Python values to msgpack: a protocol's messages, a replicated state.

Types are preserved, and decoding runs none of the users' code.
"""

from kube_actors.serialization.values.codec import BadValue, ValueCodec, field_names

__all__ = ["BadValue", "ValueCodec", "field_names"]
