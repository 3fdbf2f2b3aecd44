"""Serialization of arguments, results and failures to text that every store can hold.

Payloads are plain JSON data. A value is decoded equal and with the same type, or it is rejected at enqueue time. Type
annotations supply what JSON cannot express (dates, UUIDs, enums, dataclasses, …). These conversions are accepted:

- A tuple is decoded as a list unless the annotation says `tuple`.
- An `int` passed for a `float` is decoded as a `float`, and a `bytearray` passed for `bytes` as `bytes`.
- An instance of a subclass of a built-in type, or a numpy scalar, is decoded as the built-in type unless it is annotated.
- An aware `datetime` is decoded as the same instant with a fixed offset. The name of its time zone is lost.
"""

from rota.codec.failures import failure_of, kind_and_message, message_of
from rota.codec.registry import register_type
from rota.codec.signature import Signature
from rota.codec.text import clean, show
from rota.codec.untyped import encode_untyped

__all__ = ["Signature", "clean", "encode_untyped", "failure_of", "kind_and_message", "message_of", "register_type", "show"]
