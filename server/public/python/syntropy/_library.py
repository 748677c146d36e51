"""The C API (syntropy/c.h), for ctypes."""

from __future__ import annotations

import ctypes
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_int, c_int64, c_size_t, c_ulong, c_void_p
from pathlib import Path


class Bytes(ctypes.Structure):
    _fields_ = (("data", c_void_p), ("size", c_size_t))

    @classmethod
    def of(cls, data: bytes) -> Bytes:
        """The result keeps `data` alive."""
        made = cls(ctypes.cast(c_char_p(data), c_void_p), len(data))
        made.owner = data
        return made

    def copy(self) -> bytes:
        return ctypes.string_at(self.data, self.size)

    def copy_if_any(self) -> bytes | None:
        return None if self.data is None else self.copy()


class Reply(ctypes.Structure):
    NIL, TEXT, INTEGER, ERROR, ARRAY = range(5)


Reply._fields_ = (
    ("type", c_int),
    ("integer", c_int64),
    ("text", Bytes),
    ("elements", POINTER(Reply)),
    ("count", c_size_t),
)


class Conflict(ctypes.Structure):
    _fields_ = (("site", Bytes), ("is_own", c_int), ("key", Bytes),
                ("element", Bytes), ("value", Bytes))


ChangeListener = CFUNCTYPE(None, c_void_p, POINTER(Bytes), c_size_t, c_int)
ConflictListener = CFUNCTYPE(None, c_void_p, POINTER(Conflict))
LogListener = CFUNCTYPE(None, c_void_p, c_int, c_char_p)


def load() -> ctypes.CDLL:
    library = ctypes.CDLL(str(Path(__file__).with_name("libsyntropy-c.so")))
    reply = POINTER(POINTER(Reply))
    library.syntropy_error.restype = c_char_p
    library.syntropy_free.argtypes = (POINTER(Reply),)
    library.syntropy_open.argtypes = (c_char_p, POINTER(c_char_p), POINTER(c_void_p))
    library.syntropy_close.argtypes = (c_void_p,)
    library.syntropy_shutdown.argtypes = (c_void_p,)
    library.syntropy_interrupt.argtypes = (c_void_p, c_ulong)
    library.syntropy_get.argtypes = (c_void_p, Bytes, reply)
    library.syntropy_put.argtypes = (c_void_p, Bytes, Bytes, c_int64)
    library.syntropy_remove.argtypes = (c_void_p, Bytes, POINTER(c_int))
    library.syntropy_execute.argtypes = (c_void_p, POINTER(Bytes), c_size_t, reply)
    library.syntropy_connect.argtypes = (c_void_p, POINTER(c_int))
    library.syntropy_flush.argtypes = (c_void_p,)
    library.syntropy_on_change.argtypes = (c_void_p, ChangeListener, c_void_p)
    library.syntropy_join_site.argtypes = (c_void_p, Bytes)
    library.syntropy_rejoin.argtypes = (c_void_p, Bytes, reply)
    library.syntropy_sync.argtypes = (c_void_p, c_int64)
    library.syntropy_unsent.argtypes = (c_void_p, c_size_t, reply)
    library.syntropy_on_conflict.argtypes = (c_void_p, ConflictListener, c_void_p)
    library.syntropy_on_log.argtypes = (LogListener, c_void_p)
    return library
