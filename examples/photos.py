"""Photos are uploaded, workers make thumbnails of them, and a chat room shows the progress.

photos.py add FILE...    photos.py work    photos.py watch    photos.py get NAME >small.jpg
"""

import io
import sys
from pathlib import Path

from PIL import Image, ImageOps

from parley import Job, Parley, Room

parley = Parley()


def add(files: list[Path]) -> None:
    with parley.room("photos", user="uploader", history=0, create=True) as room:
        for file in files:
            image = parley.upload(file)
            room.send(f"{file.name} is uploaded")
            parley.send("uploaded-photos", {"name": file.name, "image": image})


def shrink(photo: bytes) -> bytes:
    with Image.open(io.BytesIO(photo)) as image:
        image.thumbnail((200, 200))
        small = io.BytesIO()
        (ImageOps.exif_transpose(image) or image).convert("RGB").save(small, "JPEG")
    return small.getvalue()


def make_thumbnail(job: Job, room: Room) -> None:
    """If this raises, or the process dies, the job is redelivered."""
    name = job.data["name"]
    try:
        small = shrink(parley.download(job.data["image"]))
    except OSError:
        # Pillow cannot read it, so a retry would not help. Returning acknowledges the job.
        room.send(f"{name} is not a photo")
        return
    thumbnail = parley.upload(small, f"{Path(name).stem}-small.jpg")
    # Stores the result and acknowledges the job atomically, and only if the job is still ours.
    job.commit([parley.operation("cache.set", f"thumbnail:{name}", {"data": thumbnail})])
    room.send(f"{name} has a thumbnail")


def work() -> None:
    with parley.room("photos", user="worker", history=0, create=True) as room:
        parley.work(
            "uploaded-photos", lambda job: make_thumbnail(job, room), concurrency=2, lease=10
        )


def watch() -> None:
    for message in parley.room("photos", user="watcher", create=True):
        print(f"{message.timestamp.astimezone():%X} {message.content}", flush=True)


def get(name: str) -> None:
    if not (thumbnail := parley.cache.get(f"thumbnail:{name}")):
        sys.exit(f"{name} has no thumbnail yet")
    sys.stdout.buffer.write(parley.download(thumbnail))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["add", *files] if files:
            add([Path(file) for file in files])
        case ["work"]:
            work()
        case ["watch"]:
            watch()
        case ["get", name]:
            get(name)
        case _:
            sys.exit(__doc__)
