"""Chromium for the tests of pages."""

import contextlib
import shutil
from collections.abc import Iterator

from playwright.sync_api import Browser, expect, sync_playwright

TIMEOUT_MS = 60_000


@contextlib.contextmanager
def launch(*arguments: str) -> Iterator[Browser]:
    """Playwright runs an event loop in this thread, so asyncio cannot be used meanwhile."""
    # The headless shell has no windows or background services, and needs much less CPU time.
    program = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(
            executable_path=program, args=["--disable-gpu", *arguments]
        )
