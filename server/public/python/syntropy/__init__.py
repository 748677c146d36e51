"""A Syntropy node inside a Python program (docs/embedding.md).

    with syntropy.Node("/var/lib/app") as node:
        r = node.client(decode_responses=True)  # a redis.Redis, without a server
        r.hset("user:1", "name", "Ada")

Each method does what the one of that name in syntropy/node.h does. Any thread may call a node.
A node doesn't survive a fork. The log goes to the logger "syntropy".
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import dataclasses
import enum
import importlib
import logging
import os
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Union

from . import _library

__all__ = ["Code", "Conflict", "Error", "Node", "Unsent"]

Word = Union[bytes, str, int, float]
_c = _library.load()
_open_nodes: set[Node] = set()


class Code(enum.IntEnum):
    """As syntropy_code in syntropy/c.h."""

    INVALID = 1
    NOT_FOUND = 2
    UNAVAILABLE = 3
    NO_SPACE = 4
    IO_ERROR = 5
    CORRUPTION = 6
    NO_MEMORY = 7


class Error(Exception):
    def __init__(self, code: Code, message: str) -> None:
        super().__init__(message)
        self.code = code


@dataclasses.dataclass(frozen=True)
class Conflict:
    """A write that has lost against one that another site made meanwhile."""

    site: str
    is_own: bool
    key: bytes
    element: bytes | None
    value: bytes | None


@dataclasses.dataclass(frozen=True)
class Unsent:
    count: int
    keys: list[bytes]  # the first ones


def _check(code: int) -> None:
    if code != 0:
        raise Error(Code(code), _c.syntropy_error().decode(errors="replace"))


def _bytes(word: Word) -> _library.Bytes:
    if isinstance(word, bool) or not isinstance(word, (bytes, str, int, float)):
        raise TypeError(f"bytes, a string or a number is needed, not {type(word).__name__}")
    return _library.Bytes.of(word if isinstance(word, bytes) else str(word).encode())


def _value(reply: _library.Reply) -> Any:
    if reply.type == reply.ARRAY:
        return [_value(reply.elements[i]) for i in range(reply.count)]
    if reply.type == reply.ERROR:
        return Error(Code.INVALID, reply.text.copy().decode(errors="replace"))
    return reply.integer if reply.type == reply.INTEGER else reply.text.copy_if_any()


def _milliseconds(seconds: float) -> int:
    """A positive time never becomes 0, which means "none"."""
    return max(1, min(round(seconds * 1000), 2**62)) if seconds > 0 else -1


@_library.LogListener
def _log(_context: None, severity: int, line: bytes) -> None:
    level = (logging.INFO, logging.WARNING, logging.ERROR)[severity]
    logging.getLogger("syntropy").log(level, "%s", line.decode(errors="replace"))


class Node:
    """Opens the store in `folder`, with options of the configuration file. Failures raise Error."""

    def __init__(self, folder: str | os.PathLike[str],
                 options: Mapping[str, Word] | None = None) -> None:
        self._handle = ctypes.c_void_p()
        self._state = threading.Condition()  # guards the handle, and the calls that use it
        self._calls = 0
        self._listeners: list[object] = []  # the library may call each until close()
        words = [_bytes(word).copy() for option in (options or {}).items() for word in option]
        names = (ctypes.c_char_p * (len(words) + 1))(*words)
        _check(_c.syntropy_open(os.fsencode(folder), names, ctypes.byref(self._handle)))
        _open_nodes.add(self)

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def close(self) -> None:
        """Waits for the calls of other threads. A listener must not call it."""
        with self._state:
            handle, self._handle = self._handle, ctypes.c_void_p()
            self._state.wait_for(lambda: self._calls == 0)
        _open_nodes.discard(self)
        _check(_c.syntropy_close(handle))

    def _call(self, function: Callable[..., int], *arguments: object) -> None:
        with self._state:
            handle = self._handle
            if not handle:
                raise Error(Code.UNAVAILABLE, "the node is closed")
            self._calls += 1
        try:
            _check(function(handle, *arguments))
        finally:
            with self._state:
                self._calls -= 1
                self._state.notify_all()

    @contextlib.contextmanager
    def _reply(self, function: Callable[..., int], *arguments: object) -> Iterator[_library.Reply]:
        reply = ctypes.POINTER(_library.Reply)()
        self._call(function, *arguments, ctypes.byref(reply))
        try:
            yield reply.contents
        finally:
            _c.syntropy_free(reply)

    def get(self, key: Word) -> bytes | None:
        with self._reply(_c.syntropy_get, _bytes(key)) as reply:
            value: bytes | None = _value(reply)
        return value

    def put(self, key: Word, value: Word, ttl: float | None = None) -> None:
        """`ttl` is in seconds."""
        ttl_ms = 0 if ttl is None else _milliseconds(ttl)
        self._call(_c.syntropy_put, _bytes(key), _bytes(value), ttl_ms)

    def remove(self, key: Word) -> bool:
        existed = ctypes.c_int()
        self._call(_c.syntropy_remove, _bytes(key), ctypes.byref(existed))
        return existed.value != 0

    def execute(self, *command: Word) -> Any:
        """Runs any Redis command. Returns None, bytes, an int, or a list of these."""
        words = [_bytes(word) for word in command]
        array = (_library.Bytes * len(words))(*words)
        with self._reply(_c.syntropy_execute, array, len(words)) as reply:
            return _value(reply)

    def connect(self) -> socket.socket:
        """A socket on which the node speaks the Redis protocol."""
        descriptor = ctypes.c_int()
        self._call(_c.syntropy_connect, ctypes.byref(descriptor))
        return socket.socket(fileno=descriptor.value)

    def client(self, **options: Any) -> Any:
        """A redis.Redis for this node. `options` are those of its connections, such as `db`."""
        redis = importlib.import_module("redis")  # only this method needs it
        node = self

        class Connection(redis.UnixDomainSocketConnection):  # type: ignore[name-defined]
            def _connect(self) -> socket.socket:
                try:
                    connected = node.connect()
                except Error as error:
                    raise redis.ConnectionError(str(error)) from error
                connected.settimeout(self.socket_timeout)
                return connected

        pool = redis.ConnectionPool(Connection, path="embedded", **options)
        return redis.Redis(connection_pool=pool)

    def flush(self) -> None:
        self._call(_c.syntropy_flush)

    def on_change(self, listener: Callable[[list[bytes], bool], None] | None) -> None:
        """The listener gets the changed keys, and whether others may have changed too."""

        def tell(_context: None, keys: Any, count: int, has_others: int) -> None:
            if listener is not None:
                listener([keys[i].copy() for i in range(count)], has_others != 0)

        self._listen(_c.syntropy_on_change, _library.ChangeListener, listener and tell)

    def on_conflict(self, listener: Callable[[Conflict], None] | None) -> None:
        def tell(_context: None, pointer: Any) -> None:
            lost = pointer.contents
            site = lost.site.copy().decode()
            if listener is not None:
                listener(Conflict(site, lost.is_own != 0, lost.key.copy(),
                                  lost.element.copy_if_any(), lost.value.copy_if_any()))

        self._listen(_c.syntropy_on_conflict, _library.ConflictListener, listener and tell)

    def _listen(self, function: Callable[..., int], kind: Any, tell: object) -> None:
        listener = kind(tell) if tell else kind()
        self._listeners.append(listener)
        self._call(function, listener, None)

    def join_site(self, invitation: bytes | str) -> None:
        self._call(_c.syntropy_join_site, _bytes(invitation))

    def rejoin(self, invitation: bytes | str) -> str:
        with self._reply(_c.syntropy_rejoin, _bytes(invitation)) as reply:
            return os.fsdecode(reply.text.copy())

    def sync(self, timeout: float) -> None:
        """`timeout` is in seconds."""
        self._call(_c.syntropy_sync, _milliseconds(timeout))

    def unsent(self, max_keys: int = 100) -> Unsent:
        with self._reply(_c.syntropy_unsent, max_keys) as reply:
            return Unsent(reply.integer, _value(reply))


@atexit.register
def _close_all() -> None:
    """No thread of a node may call into an interpreter that has ended."""
    try:
        for node in list(_open_nodes):
            node.close()
    finally:
        _c.syntropy_on_log(_library.LogListener(0), None)


_c.syntropy_on_log(_log, None)
