"""The worker of a team chat: TEAM_CHAT_KEY=KEY worker.py

It keeps the search index, sends push notifications, and reminds users of unread messages in private
conversations that have been quiet for TEAM_CHAT_REMIND_AFTER seconds. Run one, on the machine of
the backends.
"""

import asyncio
import os
import sqlite3
import sys
from functools import partial

from push import notify
from rooms import EVENTS, PUSH, REMINDERS
from search import INDEX
from tokens import Tokens

from parley import AsyncJob, AsyncParley

REMIND_AFTER = float(os.environ.get("TEAM_CHAT_REMIND_AFTER") or 600)
SCHEMA = "CREATE VIRTUAL TABLE IF NOT EXISTS messages USING fts5(room, sequence, content)"


async def index(job: AsyncJob) -> None:
    """Stores each message as it is now, so a job that runs twice does no harm."""
    assert job.change
    change, room, name = job.change, job.change.room_id, job.change.room_name
    forget = "DELETE FROM messages WHERE room MATCH ?"
    if change.room_deleted:
        db.execute(forget, [f'"{room}"'])
    async for message in job.messages():
        db.execute(f"{forget} AND sequence MATCH ?", [f'"{room}"', message.sequence])
        if not message.deleted:
            row = [room, message.sequence, message.content]
            db.execute("INSERT INTO messages VALUES (?, ?, ?)", row)
    await asyncio.sleep(0)  # lets concurrent jobs share the commit, and so the wait for the disk
    db.commit()
    if change.kind in ("message", "gap") and name.startswith(("team/private/", "team/direct/")):
        await parley.send(REMINDERS, {"room": name}, key=name, replace=True, delay=REMIND_AFTER)


async def remind(job: AsyncJob) -> None:
    """If this runs twice, `client_message_id` keeps a user from getting a second reminder."""
    chat, name = parley.chat, job.data["room"]
    text = f"You have unread messages in {name.split('/', 2)[2]}."
    room = await chat.find_room(name)
    for user in await chat.users(room.id) if room else []:
        theirs = await chat.find_room(name, user)
        if theirs and theirs.badge_count and (to := await chat.find_room(f"{REMINDERS}/{user}")):
            await parley.call("room.publish", to.id, {"content": text, "client_message_id": job.id})


async def main() -> None:
    async with parley:
        print(f"The search index is in {INDEX}", flush=True)
        # Jobs of different rooms run concurrently. With short leases, a restart delays them less.
        await asyncio.gather(
            parley.work(EVENTS, index, concurrency=32, lease=5),
            parley.work(REMINDERS, remind, concurrency=8, lease=5),
            parley.work(PUSH, partial(notify, parley), concurrency=8, lease=5),
        )


if __name__ == "__main__":
    if not os.environ.get("TEAM_CHAT_KEY") or len(sys.argv) > 1:
        sys.exit(__doc__)
    parley = AsyncParley(token=Tokens(os.environ["TEAM_CHAT_KEY"]).for_worker)
    db = sqlite3.connect(INDEX)
    # With a write-ahead log, searches do not block the worker.
    db.executescript(f"PRAGMA journal_mode = WAL; {SCHEMA}")
    asyncio.run(main())
