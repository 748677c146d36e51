"""A Syntropy node inside a Python program (docs/embedding.md).

    with syntropy.Node("/var/lib/app") as node:
        r = node.client(decode_responses=True)  # a redis.Redis, without a server
        r.hset("user:1", "name", "Ada")

Each method does what the one of that name in syntropy/node.h does. Any thread may call a node.
In a child that was forked while a node was open, each call raises Error. Ctrl-C, close() and the
end of the program end a call that waits. The log goes to the logger "syntropy".
"""

from __future__ import annotations

import atexit
import ctypes
import dataclasses
import enum
import importlib
import logging
import math
import os
import socket
import threading
import weakref
from collections.abc import Callable, Mapping
from typing import Any, TypeVar, Union

from . import _interruptible, _library

__all__ = ["Code", "Conflict", "Error", "Node", "Unsent"]

Word = Union[bytes, str, int, float]
T = TypeVar("T")

_INTERRUPT_TIMEOUT_S = 1.0  # after that, Ctrl-C leaves the call to end by itself
_MEMBER_OPTIONS = (b"replica-set", b"cluster-enabled", b"seeds")

_c = _library.load()
_open_nodes: set[Node] = set()  # those that this process has opened, and not its parent
_is_exiting = False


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

    def __reduce__(self) -> tuple[type[Error], tuple[Code, str]]:
        """multiprocessing.Pool waits for ever if it can't unpickle a worker's error."""
        return type(self), (self.code, str(self))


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


def _text_if_any(reply: _library.Reply) -> bytes | None:
    text: _library.Bytes = reply.text
    return text.copy_if_any()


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
        # The library guards the handle, so this class has no lock that a fork could leave locked.
        self._handle = ctypes.c_void_p()
        self._listeners: list[object] = []  # the library may call each until close()
        words = [_bytes(word).copy() for option in (options or {}).items() for word in option]
        names = (ctypes.c_char_p * (len(words) + 1))(*words)
        # A member's reads and writes wait for the other members. Those of a lone node wait only for
        # the disk, and save the way through a worker thread.
        self._is_member = any(name.lower() in _MEMBER_OPTIONS for name in words[::2])
        weakref.finalize(self, _c.syntropy_close, self._handle).atexit = False

        def open_store() -> None:
            _check(_c.syntropy_open(os.fsencode(folder), names, ctypes.byref(self._handle)))

        try:
            _open_nodes.add(self)
            _interruptible.run(open_store, lambda _thread: None, math.inf)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_error: object) -> None:
        # A forked child leaves the block too, but the node is its parent's.
        if self in _open_nodes:
            self.close()

    def close(self) -> None:
        """Ends the calls of other threads that wait, with an Error. A listener must not call it."""
        closed = _c.syntropy_shutdown(self._handle)
        _open_nodes.discard(self)
        _check(closed)

    def _run(self, call: Callable[[], T], may_wait: bool) -> T:
        """`may_wait`: for something other than the disk, so Ctrl-C must be able to end it."""
        try:
            if not may_wait and not self._is_member:
                return call()
            return _interruptible.run(call, self._interrupt, _INTERRUPT_TIMEOUT_S)
        except Error:
            # The interpreter aborts if a daemon thread is printing a traceback when it ends.
            if _is_exiting and threading.current_thread().daemon:
                raise SystemExit from None
            raise

    def _interrupt(self, thread: int) -> None:
        _c.syntropy_interrupt(self._handle, thread)

    def _call(self, function: Callable[..., int], *arguments: object,
              may_wait: bool = False) -> None:
        self._run(lambda: _check(function(self._handle, *arguments)), may_wait)

    def _ask(self, read: Callable[[_library.Reply], T], function: Callable[..., int],
             *arguments: object, may_wait: bool = False) -> T:
        """Returns what `read` makes of the function's reply."""

        def call() -> T:
            reply = ctypes.POINTER(_library.Reply)()
            try:
                _check(function(self._handle, *arguments, ctypes.byref(reply)))
                return read(reply.contents)
            finally:
                _c.syntropy_free(reply)

        return self._run(call, may_wait)

    def get(self, key: Word) -> bytes | None:
        return self._ask(_text_if_any, _c.syntropy_get, _bytes(key))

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
        array.owners = words  # type: ignore[attr-defined]  # the call may outlast a Ctrl-C
        return self._ask(_value, _c.syntropy_execute, array, len(words), may_wait=True)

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
        self._call(_c.syntropy_join_site, _bytes(invitation), may_wait=True)

    def rejoin(self, invitation: bytes | str) -> str:
        return self._ask(lambda reply: os.fsdecode(reply.text.copy()), _c.syntropy_rejoin,
                         _bytes(invitation), may_wait=True)

    def sync(self, timeout: float) -> None:
        """`timeout` is in seconds."""
        self._call(_c.syntropy_sync, _milliseconds(timeout), may_wait=True)

    def unsent(self, max_keys: int = 100) -> Unsent:
        return self._ask(lambda reply: Unsent(reply.integer, _value(reply)), _c.syntropy_unsent,
                         max_keys)


@atexit.register
def _close_all() -> None:
    """No thread of a node may call into an interpreter that has ended."""
    global _is_exiting
    _is_exiting = True
    try:
        for node in list(_open_nodes):
            node.close()
    finally:
        _c.syntropy_on_log(_library.LogListener(0), None)


_c.syntropy_on_log(_log, None)
os.register_at_fork(after_in_child=_open_nodes.clear)
