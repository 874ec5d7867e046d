"""The application of test_celery_comparison.py. It keeps its files in the working directory.

As a program, it is the sender: it evaluates each line of its input, and prints the outcome.
"""

import json
import os
import sys
import time
from pathlib import Path

import celery
from celery.exceptions import OperationalError
from celery.result import ResultBase

import parley.celery  # noqa: F401

app = celery.Celery("shop", **json.loads(os.environ["SETTINGS"]))


def _note(word: str, padding: str = "") -> str:
    """Records its start. The task "long" runs until the file `gate` exists."""
    Path("pid").write_text(str(os.getpid()))
    with open("starts", "a") as file:
        file.write(f"{word}\n")
    while word == "long" and not os.path.exists("gate"):
        time.sleep(0.05)
    if word == "bad":
        raise KeyError(word)
    return word


note = app.task(_note, name="note")


def evaluate(expression: str) -> str:
    """The value, or the class by which an application would catch the error."""
    try:
        value = eval(expression, globals())
    except Exception as error:
        print(f"{expression}: {error!r}", file=sys.stderr)
        return "OperationalError" if isinstance(error, OperationalError) else type(error).__name__
    return "sent" if isinstance(value, ResultBase) else str(value)


if __name__ == "__main__":
    for line in sys.stdin:
        print(evaluate(line.strip()), flush=True)
