"""Searches the index that worker.py keeps."""

import os
import re
import sqlite3
from contextlib import closing
from pathlib import Path

from refusal import Refusal

INDEX = Path(os.environ.get("TEAM_CHAT_INDEX") or ".parley/team-chat.db").resolve()
MAX_WORDS = 10
MAX_RESULTS = 20


def search(room: str, text: str) -> list[int]:
    """The sequence numbers of the newest messages that contain all words of `text`.

    The page fetches the messages itself, so an index that lags never shows a deleted text.
    """
    # In quotes, a word cannot be taken for an operator.
    if not (words := " ".join(f'"{word}"' for word in re.findall(r"\w+", text)[:MAX_WORDS])):
        return []
    query = "SELECT sequence FROM messages WHERE room MATCH ? AND content MATCH ?"
    query += f" ORDER BY sequence DESC LIMIT {MAX_RESULTS}"
    try:
        with closing(sqlite3.connect(f"{INDEX.as_uri()}?mode=ro", uri=True)) as db:
            return [sequence for [sequence] in db.execute(query, [f'"{room}"', words])]
    except sqlite3.OperationalError:
        raise Refusal(503, "The search index is not available. Is the worker running?") from None
