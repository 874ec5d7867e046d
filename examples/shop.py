"""A web shop whose prices come from the cache and are never outdated: shop.py DATABASE PORT

`cache.load` stores nothing if the key is deleted while its loader runs. So it would be enough to
delete the price after each change, unless the shop dies in between. Therefore:

1. A change deletes the cached price inside its transaction, before the commit.
2. A loader reads the database after any open change.

If a load began before the deletion, nothing is stored. If it began afterwards, the loader reads
the new price. No step depends on a clock, and any process may die at any time.
"""

import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from parley import Parley, ParleyError


class Shop:
    def __init__(self, parley: Parley, database: str) -> None:
        self.cache, self.database = parley.cache, database
        with self.transaction() as db:
            db.execute("CREATE TABLE IF NOT EXISTS prices (item TEXT PRIMARY KEY, cents INTEGER)")

    @contextmanager
    def transaction(self) -> Iterator[sqlite3.Connection]:
        with closing(sqlite3.connect(self.database, timeout=60)) as db, db:
            # This waits for open transactions. In PostgreSQL, lock the item's row instead.
            db.execute("BEGIN IMMEDIATE")
            yield db

    def change_price(self, item: str, cents: int) -> None:
        with self.transaction() as db:
            db.execute("REPLACE INTO prices VALUES (?, ?)", (item, cents))
            # If this raises, the transaction is rolled back.
            self.cache.delete(f"price:{item}")

    def price(self, item: str) -> int | None:
        return self.cache.load(f"price:{item}", lambda: self.stored_price(item), ttl=3600)

    def stored_price(self, item: str) -> int | None:
        with self.transaction() as db:
            row = db.execute("SELECT cents FROM prices WHERE item = ?", (item,)).fetchone()
        return int(row[0]) if row else None


class Page(BaseHTTPRequestHandler):
    """GET /tea shows the price of tea in cents, and PUT /tea/350 changes it."""

    shop: Shop

    def do_GET(self) -> None:
        try:
            cents = self.shop.price(self.path[1:])
        except ParleyError:
            cents = self.shop.stored_price(self.path[1:])
        self.answer(*((404, "We do not sell that.") if cents is None else (200, str(cents))))

    def do_PUT(self) -> None:
        item, _, cents = self.path[1:].rpartition("/")
        if not (item and cents.isdecimal() and len(cents) < 10):
            return self.answer(400, "A change looks like this: PUT /tea/350")
        try:
            self.shop.change_price(item, int(cents))
        except ParleyError as error:
            return self.answer(503, f"The price is unchanged. {error}")
        self.answer(200, cents)

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    Page.shop = Shop(Parley(timeout=10), sys.argv[1])
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Page).serve_forever()
