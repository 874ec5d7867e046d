"""The result backend."""
# mypy: allow-subclassing-any

import contextlib
import functools
import hashlib
import math
import time
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from typing import Any

from celery import maybe_signature, states
from celery.backends.base import KeyValueStoreBackend
from celery.exceptions import ChordError
from celery.exceptions import TimeoutError as ResultTimeout
from celery.result import GroupResult, allow_join_result
from celery.utils.functional import _regen
from kombu.exceptions import ContentDisallowed, DecodeError, EncodeError
from kombu.utils.encoding import bytes_to_str

from .._arguments import log
from .._celery_urls import moved, parse_urls, without_secrets
from .._errors import Conflict, Full
from . import _process, _testing
from ._chords import Chord
from ._errors import OUTAGES
from ._messages import MAX_DELAY
from ._namespace import Limits, Namespace, open_namespace
from ._results import MAX_BYTES, Watch, from_json, step, store, to_json, write
from ._settings import backend_limits
from ._workflows import wait_for_room

Meta = dict[str, Any]
#: How often a waiting caller runs `on_interval`, as with Redis.
_INTERVAL_SECONDS = 1
#: The cache refuses a longer one.
_MAX_TTL = 366 * 86_400
#: However short the timeout of `get`, there is time to read a result that is ready.
_MIN_READ_SECONDS = 0.5
#: In a result: the keys of its list of subtasks, if that was too long to be included.
_CHILDREN_KEYS = "parley_children"
#: Leaves room for the escapes of JSON.
_PART_LENGTH = MAX_BYTES // 8
#: Set while a caller who waits for a result reads others, such as those of its parents.
_waiting_limits = ContextVar[Limits | None]("waiting_limits", default=None)


class Backend(KeyValueStoreBackend):
    supports_autoexpire = True
    supports_native_join = True
    supports_result_compression = True
    supports_failure_expires = True

    def __init__(self, url: str | None = None, **options: Any) -> None:
        super().__init__(url=url, **options)
        conf = self.app.conf
        if url and _testing.is_node_url(url):
            # Celery has read this URL before it has loaded this package.
            url = self.url = moved(conf.result_backend, url) or url
        location = parse_urls((url or "parley://").split(";"))
        limits, patient_limits = backend_limits(conf, location.options)
        setting = "redis_backend_use_ssl"
        self._prompt = open_namespace(location, limits, conf.get(setting), setting)
        self._patient = self._prompt.within(patient_limits)

    @property
    def _namespace(self) -> Namespace:
        if limits := _waiting_limits.get():
            return self._prompt.within(limits)
        return self._patient if _process.is_unattended() or _process.worker_app() else self._prompt

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: Meta | None = None) -> Any:
        return super().__reduce__(args, {**(kwargs or {}), "url": self.url})

    def as_uri(self, include_password: bool = False) -> str:
        url = str(self.url or "parley://")
        return url if include_password else without_secrets(url)

    def prepare_expires(self, value: object, type: object = None) -> Any:
        expires = super().prepare_expires(value, type)
        return expires and min(expires, _MAX_TTL)

    def exception_safe_to_retry(self, exc: Exception) -> bool:
        return isinstance(exc, OUTAGES)

    # Values

    def _name(self, key: str | bytes) -> str:
        return f"{self._prompt.prefix}{bytes_to_str(key)}"

    def get(self, key: bytes) -> str | bytes | None:
        value = self._namespace.get(self._name(key))
        return None if value is None else from_json(value)

    def mget(self, keys: Iterable[str | bytes]) -> list[str | bytes | None]:
        names = [self._name(key) for key in keys]
        values = self._namespace.entries(names)
        return [from_json(values[name].data) if name in values else None for name in names]

    def set(self, key: bytes, value: str | bytes) -> None:
        self._set(key, value, self.expires or None)

    def _set(self, key: str | bytes, value: str | bytes, ttl: float | None) -> None:
        body = {"data": to_json(value)}
        steps = [step("cache.set", self._name(key), body, ttl=ttl)]
        wait_for_room(lambda: write(self._namespace, steps))

    def delete(self, key: bytes) -> None:
        self._namespace.delete([self._name(key)])

    # Results

    def _store_result(
        self,
        task_id: str,
        result: object,
        state: str,
        traceback: str | None = None,
        request: object = None,
        **_: Any,
    ) -> object:
        meta = self._get_result_meta(result, state, traceback, request)
        meta["task_id"] = bytes_to_str(task_id)
        expires = self.app.conf.get("result_failure_expires") if state == states.FAILURE else None
        ttl = (self.expires if expires is None else self.prepare_expires(expires)) or None
        is_final = state in states.READY_STATES

        def save() -> None:
            try:
                self._store_meta(meta, ttl)
            except EncodeError:
                if not meta["children"]:
                    raise
                self._store_meta(self._move_children(meta, ttl), ttl)

        try:
            wait_for_room(save, request=request) if is_final else save()
        except Full as error:
            # A task would be dropped before it has run, at STARTED. A worker would exit, at the
            # first expired task of a backlog.
            if not _process.worker_app() and (is_final or not _process.task_app()):
                raise
            log.error("The state %s of the task %s is not stored: %s", state, task_id, error)
        return result

    def _store_meta(self, meta: Meta, ttl: float | None) -> None:
        """A success is never overwritten. Most tasks write once, so this reads only if it must."""
        name, version = self._name(self.get_key_for_task(meta["task_id"])), 0
        payload = self.encode(meta)
        while True:
            try:
                return store(self._namespace, name, payload, ttl, version)
            except Conflict:
                current = self._namespace.entries([name]).get(name)
            if current and self.decode(from_json(current.data))["status"] == states.SUCCESS:
                return
            version = current.version if current else 0

    def _move_children(self, meta: Meta, ttl: float | None) -> Meta:
        """Stores them in parts, but not again for each progress report."""
        payload = self.encode(meta["children"]) if meta["status"] in states.READY_STATES else ""
        digest = hashlib.blake2b(ascii((meta["task_id"], payload)).encode(), digest_size=16)
        keys = []
        for start in range(0, len(payload), _PART_LENGTH):
            keys.append(f"celery-children-{digest.hexdigest()}.{start}")
            self._set(keys[-1], payload[start : start + _PART_LENGTH], ttl)
        return meta | {"children": [], _CHILDREN_KEYS: keys}

    def meta_from_decoded(self, meta: Meta) -> Any:
        if keys := meta.pop(_CHILDREN_KEYS, None):
            parts: list[Any] = self.mget(keys)
            # They expire just before the result.
            if all(parts):
                empty = type(parts[0])()
                meta["children"] = self.decode(empty.join(parts))
        return super().meta_from_decoded(meta)

    def _forget(self, task_id: str) -> None:
        keys = [self.get_key_for_task(task_id)]
        with contextlib.suppress(DecodeError, ContentDisallowed):
            if payload := self.get(keys[0]):
                keys += self.decode(payload).get(_CHILDREN_KEYS, [])
        self._namespace.delete(map(self._name, keys))

    # Waiting

    def wait_for_pending(
        self,
        result: Any,
        timeout: float | None = None,
        on_message: Callable[[Meta], object] | None = None,
        on_interval: Callable[[], object] | None = None,
        callback: object = None,
        propagate: bool = True,
        **_: Any,
    ) -> Any:
        meta = self.wait_for(result.id, timeout, on_message=on_message, on_interval=on_interval)
        result._maybe_set_cache(meta)
        # It raises the error of a parent, which explains more than the `ChordError` that it caused.
        if on_interval and meta["status"] in states.PROPAGATE_STATES:
            on_interval()
        return result.maybe_throw(propagate=propagate, callback=callback)

    def wait_for(self, task_id: str, timeout: float | None = None, **options: Any) -> Meta:
        self._ensure_not_eager()
        [(_, meta)] = self.get_many([task_id], timeout, **options)
        return meta

    def get_many(
        self,
        task_ids: Iterable[str],
        timeout: float | None = None,
        on_message: Callable[[Meta], object] | None = None,
        on_interval: Callable[[], object] | None = None,
        max_iterations: int | None = None,
        READY_STATES: frozenset[str] = states.READY_STATES,
        **_: Any,
    ) -> Iterator[tuple[str, Meta]]:
        """Yields each result when it is ready. `on_message` also gets the states before that."""
        end = time.monotonic() + (math.inf if timeout is None else timeout)
        ids = {}
        for task_id in task_ids:
            if self.is_cached(task_id) and self._cache[task_id]["status"] in READY_STATES:
                yield task_id, self._cache[task_id]
            else:
                ids[self._name(self.get_key_for_task(task_id))] = task_id
        changes = self._read_by(end, lambda: self._namespace.entries(ids))
        namespace = self._patient
        watch, rounds = Watch(namespace, dict.fromkeys(ids, 0)), 0
        try:
            while True:
                for name, found in changes.items():
                    meta = self.decode_result(from_json(found.data))
                    watch.versions[name] = found.version
                    if on_message:
                        on_message(meta)
                    if meta["status"] in READY_STATES:
                        del watch.versions[name]
                        self._cache[ids[name]] = meta
                        yield ids[name], meta
                if not watch.versions or (rounds := rounds + 1) == max_iterations:
                    return
                if (remaining := end - time.monotonic()) <= 0:
                    raise ResultTimeout("The operation timed out.")
                if on_interval and rounds > 1:
                    self._read_by(end, on_interval)
                    remaining = max(0, end - time.monotonic())
                changes = namespace.run(watch.changes, min(remaining, _INTERVAL_SECONDS))
        finally:
            if rounds:
                namespace.cluster.call_soon(watch.close)

    def _read_by(self, end: float, read: Callable[[], Any]) -> Any:
        seconds = max(end - time.monotonic(), _MIN_READ_SECONDS)
        token = _waiting_limits.set(self._patient.limits.at_most(seconds))
        try:
            return read()
        except OUTAGES as error:
            if time.monotonic() < end - _MIN_READ_SECONDS:
                raise
            raise ResultTimeout(f"The operation timed out. {error}") from error
        finally:
            _waiting_limits.reset(token)

    # Chords

    @property
    def _chord_ttl(self) -> float | None:
        """A chord deletes its keys. They must last until then, however soon results expire."""
        expires = getattr(self, "chord_expires", self.expires)
        return max(expires, MAX_DELAY) if expires else None

    def _chord(self, group_id: str) -> Chord:
        return Chord(self._namespace, self._name(self.get_key_for_group(group_id)), self._chord_ttl)

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        wait_for_room(lambda: self._chord(group_id).set_size(chord_size))

    def add_to_chord(self, group_id: str, result: object) -> None:
        wait_for_room(self._chord(group_id).add_member)

    def apply_chord(self, header_result_args: tuple[str, Any], body: object, **_: Any) -> None:
        """Saves a header with nested groups, whose results keep that shape."""
        group_id, results = header_result_args[:2]
        # Looking at a generator would create all its tasks before the first is sent.
        if not isinstance(results, _regen) and any(isinstance(r, GroupResult) for r in results):
            header = self.encode({"result": self.app.GroupResult(*header_result_args).as_tuple()})
            self._set(self.get_key_for_group(group_id), header, self._chord_ttl)

    def on_chord_part_return(self, request: Any, state: str, result: object, **_: Any) -> None:
        if not request.group or not request.id:
            return
        chord = self._chord(request.group)
        part = self.encode([request.id, state, self.encode_result(result, state)])
        finish = functools.partial(chord.finish_member, request.id, request.group_index, part)
        if not wait_for_room(finish, request=request):
            return
        parts, body = chord.results(), maybe_signature(request.chord, app=self.app)
        try:
            body.delay(self._join(request.group, parts))
        except Exception as error:
            log.exception("The chord %s has failed.", request.group)
            failure = error if isinstance(error, ChordError) else _chord_error("Join error:", error)
            self.chord_error_from_stack(body, failure)
        chord.delete()

    def _join(self, group_id: str, parts: list[str | bytes]) -> list[Any]:
        if (header := self.restore_group(group_id, cache=False)) is not None:
            # From now on, it expires like a result.
            self.save_group(group_id, header)
            with allow_join_result():
                return list(header.join_native(timeout=self.app.conf.result_chord_join_timeout))
        values = []
        for task_id, state, value in map(self.decode, parts):
            if state in states.EXCEPTION_STATES:
                value = self.exception_to_python(value)
            if state in states.PROPAGATE_STATES:
                raise _chord_error(f"Dependency {task_id} raised", value)
            values.append(value)
        return values


def _chord_error(text: str, cause: BaseException) -> Exception:
    error: Exception = ChordError(f"{text} {cause!r}")
    error.__cause__ = cause
    return error
