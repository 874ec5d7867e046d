"""The Python library's driver for the shared tests. driving.py describes the protocol."""

import contextlib
import functools
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import astuple
from datetime import UTC, datetime
from typing import Any

from value_commands import run_on_values, wait_for

from parley import (
    Job,
    JobInfo,
    LiveInbox,
    Parley,
    ParleyError,
    PermanentError,
    RestrictionInfo,
    Room,
    RoomInfo,
    Schedule,
    Signals,
    Source,
    Subscriber,
)

options = json.loads(sys.argv[1])
rooms: list[Room] = []
streams: list[Signals] = []
inboxes: list[LiveInbox] = []
fetched: list[str] = []


@functools.cache
def client() -> Parley:
    if not (tokens := options.get("tokens")):
        return Parley(options.get("addresses"), timeout=options["timeout"])

    def fetch() -> str:
        fetched.append(tokens[min(len(fetched), len(tokens) - 1)])
        return fetched[-1]

    return Parley(timeout=options["timeout"], token=fetch)


def emit(**fields: object) -> None:
    print(f"{json.dumps(fields)}\n", end="", flush=True)


def handle(job: Job) -> object:
    """Does what the job's data says."""
    data, due = job.data, job.scheduled_at and job.scheduled_at.timestamp()
    if change := job.change:
        event = [change.kind, change.room_name, change.username, change.sequence]
        messages = [[each.sequence, each.content, each.deleted] for each in job.messages()]
        more: dict[str, object] = {"image": astuple(change.image)[:6]} if change.image else {}
        if change.restriction:
            known = details(change.at, change.until, change.reason)
            more["restriction"] = (change.restriction, change.changed_by, known)
        emit(change=event, room_deleted=change.room_deleted, messages=messages, **more)
        return None
    if job.traceparent:
        emit(traceparent=job.traceparent)
    if job.key:
        emit(key=job.key, messages=len([*job.messages()]))
    if "progress" in data:
        job.progress(data["progress"])
    emit(job=data, attempts=job.attempts, group=job.group, schedule=job.schedule, due=due)
    while "until" in data and not os.path.exists(data["until"]):
        if job.lost.wait(0.05):
            return None
    if "close" in data:
        client().close()
    if "until_lost" in data:
        try:
            while not job.lost.wait(0.05):
                if data["until_lost"] == "reporting":
                    job.progress(1)
        finally:
            emit(lost=job.lost.is_set())
    if "load" in data:
        emit(loaded=client().cache.load(data["load"], lambda: 1))
    if "error" in data:
        raise (PermanentError if "final" in data else Exception)(data["error"])
    result = float("nan") if "nan" in data else data.get("result")
    result = "x" * data["length"] if "length" in data else result
    for _ in range(data.get("nesting", 0)):
        result = [result]
    if "commit" in data:
        job.commit([Parley.operation("cache.increment", data["commit"])], result=result)
    return result


def load(parley: Parley, command: dict[str, Any]) -> object:
    """The loader ends when the file `until` exists. The file `later` begins a second call."""

    def call(value: object, begin: str | None, end: str | None) -> object:
        def loader() -> object:
            if end:
                emit(loading=True)
            wait_for(end)
            return value

        wait_for(begin)
        return parley.cache.load(command["key"], loader, ttl=60)

    with ThreadPoolExecutor(2) as pool:
        calls = [pool.submit(call, command["value"], None, command.get("until"))]
        if "later" in command:
            calls.append(pool.submit(call, "later", command["later"], None))
        return [each.result() for each in calls]


def close_and_exit(path: str) -> None:
    wait_for(path)
    client().close()
    os._exit(0)


def describe_job(job: JobInfo) -> object:
    return {
        **{name: getattr(job, name) for name in ["state", "data", "error", "progress", "result"]},
        "has_started": job.started_ago is not None,
        "history": [each.outcome for each in job.history],
    }


def describe_schedule(schedule: Schedule) -> object:
    bounds = [each and each.timestamp() for each in (schedule.start_at, schedule.end_at)]
    return {
        **{name: getattr(schedule, name) for name in ["data", "cron", "every", "time_limit"]},
        "options": [*bounds, schedule.paused, schedule.overlap],
        "next_run": schedule.next_run and schedule.next_run.timestamp(),
    }


def describe_source(source: Source) -> object:
    return [source.rooms, source.events, source.time_limit, source.jobs, source.skipped]


def details(at: datetime | None, until: datetime | None, reason: str | None) -> object:
    """The length of a restriction in seconds, and its reason."""
    return at and [until and round((until - at).total_seconds()), reason]


def details_of(it: Room | RoomInfo | Subscriber | RestrictionInfo | ParleyError) -> object:
    return details(it.restricted_at, it.restricted_until, it.restriction_reason)


def describe_restricted(it: Subscriber) -> object:
    then = it.followed_by
    following = then and [then.restriction, then.restricted_by, details_of(then)]
    return [it.username, it.revoked, it.restriction, it.restricted_by, details_of(it), following]


def describe_entry(room: RoomInfo) -> object:
    last = room.last_readable_message
    return [room.unread_count, last and last.content, room.subscribed, room.restriction]


def run_on_queue(parley: Parley, queue: str, command: dict[str, Any]) -> object:
    options = {name: command[name] for name in command.keys() - {"do", "queue", "id", "data"}}
    for name in options.keys() & {"start_at", "end_at", "at"}:
        options[name] = datetime.fromtimestamp(options[name], UTC)
    match command:
        case {"do": "send", "data": data, "traceparent": _}:
            return parley.call("queue.send", queue, data, **options)["id"]
        case {"do": "send", "data": data}:
            return parley.send(queue, data, **options)
        case {"do": "submit", "data": data}:
            return (sent := parley.send(queue, data, **options)), sent.duplicate
        case {"do": "send_named", "data": data}:
            return (sent := parley.send(queue, data, **options)), sent.duplicate, sent.replaced
        case {"do": "job_by_key"}:
            job = parley.job_by_key(queue, **options)
            return job and [job.id, job.key, job.at and job.at.timestamp()]
        case {"do": "cancel_by_key"}:
            return parley.cancel_by_key(queue, **options)
        case {"do": "failures", "id": id}:
            job = parley.job(queue, id)
            return job and [(each.worker, each.trace) for each in job.history]
        case {"do": "work"}:
            if path := options.pop("exit_at", None):
                threading.Thread(target=close_and_exit, args=[path]).start()
            parley.work(queue, handle, **options)
        case {"do": "job", "id": id}:
            job = parley.job(queue, id, **options)
            return job and describe_job(job)
        case {"do": "jobs"}:
            return [job.id for job in parley.jobs(queue, **options)]
        case {"do": "cancel", "id": id}:
            return parley.cancel(queue, id)
        case {"do": "retry", "id": id}:
            parley.retry(queue, id)
        case {"do": "pause"}:
            parley.pause(queue)
        case {"do": "resume"}:
            parley.resume(queue)
        case {"do": "limit"}:
            parley.set_rate_limit(queue, **options)
        case {"do": "schedule", "id": id, "data": data}:
            return describe_schedule(parley.schedules.set(queue, id, data, **options))
        case {"do": "get_schedule", "id": id}:
            schedule = parley.schedules.get(queue, id)
            return schedule and describe_schedule(schedule)
        case {"do": "schedules"}:
            return [schedule.id for schedule in parley.schedules.list(queue)]
        case {"do": "unschedule", "id": id}:
            parley.schedules.delete(queue, id)
        case {"do": "source", "id": id}:
            return describe_source(parley.sources.set(queue, id, **options))
        case {"do": "get_source", "id": id}:
            source = parley.sources.get(queue, id)
            return source and describe_source(source)
        case {"do": "sources"}:
            return [source.id for source in parley.sources.list(queue)]
        case {"do": "delete_source", "id": id}:
            parley.sources.delete(queue, id)
        case _:
            sys.exit(f"unknown command: {command}")
    return None


def run_in_chat(parley: Parley, command: dict[str, Any]) -> object:
    chat = parley.chat
    match command:
        case {"do": "create_private", "name": name, "users": users, "roles": roles}:
            return chat.create_room(name, "ann", private=True, users=users, roles=roles).id
        case {"do": "add_user", "room": room, "user": user}:
            chat.add_user(room, user, command.get("role"))
        case {"do": "roles", "room": room}:
            return chat.roles(room)
        case {"do": "close", "room": room}:
            chat.close_room(room)
        case {"do": "reopen", "room": room}:
            chat.reopen_room(room)
        case {"do": "publish", "room": room, "user": user, "text": text}:
            return chat.publish(room, user, text, mark_read=command.get("mark_read", False))
        case {"do": "inbox", "user": user, "prefix": prefix}:
            page = chat.inbox(user, prefix=prefix, limit=2, after=command.get("after"))
            last = [each.last_message and each.last_message.content for each in page.rooms]
            states = [[each.id, each.unread_count, each.role, each.closed] for each in page.rooms]
            return {"rooms": states, "last": last, "next": page.next}
        case {"do": "change_user", "method": method, "room": room, "user": user}:
            options = {key: command[key] for key in command.keys() & {"duration", "reason"}}
            getattr(chat, method)(room, user, **options)
        case {"do": "subscribers", "room": room}:
            return [astuple(each)[:4] for each in chat.subscribers(room)]
        case {"do": "restrictions", "room": room}:
            return chat.restrictions(room)
        case {"do": "restriction"}:
            return rooms[-1].restriction
        case {"do": "restricted_users", "room": room}:
            return [*map(describe_restricted, chat.restricted_users(room))]
        case {"do": "details"}:
            return details_of(rooms[-1])
        case {"do": "room_details", "room": room, "user": user}:
            return details_of(chat.get_room(room, user))
        case {"do": "badge_counts", "users": users}:
            return chat.badge_counts(users, prefix=command.get("prefix"))
        case {"do": "signal", "name": name}:
            rooms[-1].signal(name)
        case {"do": "delete_message", "sequence": sequence}:
            rooms[-1].delete(sequence)
        case {"do": "follow", "user": user}:
            inboxes.append(chat.live_inbox(user))
        case {"do": "badges"}:
            inboxes[-1].ready()
            return [inboxes[-1].badge_count, *map(describe_entry, inboxes[-1].rooms)]
        case {"do": "inbox_end"}:
            list(inboxes[-1])
        case {"do": "listen", "user": user}:
            streams.append(chat.signals(user, read_positions=True))
        case {"do": "heard"}:
            event = next(streams[-1])
            moved = event.position
            return [event.room_id, moved.sequence, moved.unread_count] if moved else event.name
        case _:
            sys.exit(f"unknown command: {command}")
    return None


def transfer(parley: Parley, command: dict[str, Any]) -> object:
    steps: list[tuple[int, int]] = []

    def progress(done: int, total: int) -> None:
        steps.append((done, total))
        if command.get("cancel"):
            raise InterruptedError

    path = command["path"]
    if command["do"] == "upload_file":
        options = {name: command[name] for name in command.keys() & {"piece_size"}}
        return parley.upload(path, progress=progress, **options), steps
    with open(path, "wb") if command.get("stream") else contextlib.nullcontext(path) as target:
        return *astuple(parley.download_to(command["id"], target, progress=progress)), steps


def run(parley: Parley, command: dict[str, Any]) -> object:
    match command:
        case {"do": "get", "key": key}:
            return parley.cache.get(key)
        case {"do": "set", "key": key, "value": value}:
            return parley.cache.set(key, value, version=command.get("version"))
        case {"do": "create_all", "keys": keys}:
            with ThreadPoolExecutor(len(keys)) as pool:
                list(pool.map(lambda key: parley.cache.set(key, 1, version=0), keys))
        case {"do": "load"}:
            return load(parley, command)
        case {"do": "increment", "key": key}:
            return parley.cache.increment(key, command.get("by", 1), ttl=command.get("ttl"))
        case {"do": method} if "." in method:
            return run_on_values(parley, command, emit)
        case {"queue": queue}:
            return run_on_queue(parley, queue, command)
        case {"do": "call", "route": route, "name": name}:
            parley.call(route, name)
        case {"do": "lock", "name": name}:
            options = {key: command[key] for key in command.keys() - {"do", "name"}}
            with parley.lock(name, **options) as lock:
                return lock.fence
        case {"do": "join", "room": name, "user": user}:
            options = {key: command[key] for key in command.keys() - {"do", "room", "user"}}
            rooms.append(parley.room(name, user, **options))
        case {"do": "fetches"}:
            return len(fetched)
        case {"do": "position"}:
            return rooms[-1].position
        case {"do": "event"}:
            for event in rooms[-1].events():
                if message := event.message:
                    return [event.kind, message.sequence, message.gap]
        case {"do": "say", "text": text}:
            return rooms[-1].send(text, mark_read=command.get("mark_read", False))
        case {"do": "next"}:
            return next(rooms[-1]).content
        case {"do": "rooms"}:
            return [room.name for room in parley.rooms()]
        case {"do": "upload", "text": text}:
            options = {key: command[key] for key in command.keys() - {"do", "text"}}
            return parley.upload(text.encode(), **options)
        case {"do": "upload_file" | "download_to"}:
            return transfer(parley, command)
        case {"do": "all_images"}:
            return [image.id for image in parley.all_images()]
        case {"do": "upload_times", "owner": owner}:
            return [i.uploaded_at and i.uploaded_at.timestamp() for i in parley.images(owner)]
        case {"do": "download", "id": image}:
            return parley.download(image).decode()
        case {"do": "download_file", "id": image}:
            file = parley.download_file(image)
            return [file.name, file.type, file.content.decode()]
        case {"do": "images", "owner": owner}:
            return [[i.id, i.name, i.length, i.complete, i.room_id] for i in parley.images(owner)]
        case _:
            return run_in_chat(parley, command)
    return None


for line in sys.stdin:
    try:
        emit(ok=run(client(), json.loads(line)))
    except Exception as error:
        is_specific = type(error) in ParleyError.__subclasses__()
        kind = type(error).__name__ if is_specific else "other"
        facts = {name: getattr(error, name, None) for name in ["status", "reason"]}
        restriction = details_of(error) if isinstance(error, ParleyError) else None
        emit(error=kind, **facts, detail=str(error), restriction=restriction)
