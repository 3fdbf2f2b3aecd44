"""A user, a password or a path is read from a URL as it was written, whatever characters it has."""

import random
import string
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest
from psycopg.conninfo import conninfo_to_dict

from rota.mail.transports.url import parse_transport_url
from rota.stores.postgres import url as postgres_url
from rota.stores.redis import url as redis_url
from rota.stores.sqlite.database import _path

NEED_NO_ESCAPE = "!$&'()*+,;="
"""RFC 3986 allows these in a user, a password and a path."""
PIECES = [*string.punctuation, " ", "a", "Z", "7", "é", "密", "%41", "%2B"]


def spellings() -> Iterator[tuple[str, str]]:
    """Yield texts, each with a way to write it in a URL. Every piece occurs alone, and then in random company."""
    rng = random.Random(0)
    mixed = ["".join(rng.choices(PIECES, k=rng.randint(2, 8))) for _ in range(100)]
    for text in [*PIECES, *mixed]:
        for unescaped in ("", NEED_NO_ESCAPE):
            yield text, quote(text, safe=unescaped)


@pytest.mark.parametrize("scheme", ["smtp", "smtps"])
def test_a_mail_url_keeps_any_user_and_password(scheme: str) -> None:
    for text, written in spellings():
        server = parse_transport_url(f"{scheme}://u{written}:{written}@mail.test:2525")
        assert (server.user, server.password, server.name) == (f"u{text}", text, "mail.test:2525")


def test_a_redis_url_keeps_any_user_password_and_sentinel_password() -> None:
    for text, written in spellings():
        query = f"sentinel_password={written.replace('&', '%26')}"
        address = redis_url.read_url(f"redis+sentinel://u{written}:{written}@db.test:7000/jobs/1?{query}")
        assert (address.username, address.password, address.sentinel.password) == (f"u{text}", text, text)
        assert address.location == "db.test:7000/jobs/1"


def test_a_postgres_url_keeps_any_user_password_and_schema() -> None:
    for text, written in spellings():
        url = postgres_url.read_url(f"postgresql://u{written}:{written}@db.test:7000/shop?schema={written.replace('&', '%26')}")
        settings = conninfo_to_dict(url.conninfo)
        assert (settings["user"], settings["password"], url.options["schema"]) == (f"u{text}", text, text)
        assert url.location == "db.test:7000/shop"


def test_the_urls_of_a_sqlite_file_and_a_mail_folder_keep_any_path() -> None:
    for text, written in spellings():
        assert _path(f"sqlite:///data/a{written}.db") == Path(f"data/a{text}.db")
        assert parse_transport_url(f"file:///mail/a{written}").path == Path(f"/mail/a{text}")
