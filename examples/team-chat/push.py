"""Push notifications, for worker.py. Replace `send` with a call of your push service."""

import asyncio

from parley import AsyncJob, AsyncParley, Message, ParleyError


async def send(user: str, room: str, message: Message, badge: int) -> None:
    """A job can run twice, so give the service `message.id` as the collapse key."""
    print(f"Push to {user}: message {message.sequence} of {room}, badge {badge}", flush=True)


async def notify(parley: AsyncParley, job: AsyncJob) -> None:
    """After a gap, only the room's newest message is pushed."""
    assert job.change
    chat, room, name = parley.chat, job.change.room_id, job.change.room_name
    message = None
    async for each in job.messages():
        message = message if each.deleted else each
    if not message:
        return
    try:
        skipped = {message.username, *await chat.members(room)}
        users = [
            each.username
            async for each in chat.subscribers(room)
            if each.read_sequence < message.sequence
            and not each.revoked
            and each.username not in skipped
        ]
    except ParleyError as error:
        if error.status == 404:  # The room has just been deleted.
            return
        raise
    badges = await chat.badge_counts(users, prefix="team/")
    await asyncio.gather(*(send(user, name, message, badge) for user, badge in badges.items()))
