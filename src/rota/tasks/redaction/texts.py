"""Finds the values that redaction has hidden, and masks them in texts such as log lines and error messages."""

from __future__ import annotations

import base64
import json
import re
from bisect import bisect, insort
from collections.abc import Iterable, Iterator
from contextlib import suppress
from os.path import commonprefix
from typing import Any, NamedTuple
from urllib.parse import quote, quote_plus, unquote

from rota._utils.redaction import letters_of
from rota.codec.previews import TRUNCATED_KEY, TruncatedJson, complete_json
from rota.codec.text import escape
from rota.rules.logs import CUT, LINE_BYTES
from rota.rules.search import without_type_tags
from rota.tasks.redaction.values import CELERY_ENVELOPE, DESCRIPTION, REDACTED, Redactor

_WORD = 3
"""A shorter secret is not searched for."""
DISTINCTIVE = 8
"""A shorter secret may be in a text by chance, so it is hidden only as a whole word."""
_LONG = 16
"""So many characters are no coincidence, even as one word or either end of a secret."""
_FEW = 200
"""So many secrets are searched for one by one. With more, each position of a text is looked up."""
_CUT_SHOWN = 4
"""The shortest beginning of a secret that is hidden when a truncated text is shown."""

_ELLIPSIS = re.compile(rf"\n?({CUT}|\.\.\.)")
_PLAIN = re.compile(r"[A-Za-z0-9_.~-]*")
"""What no encoding changes."""
_IN_WORD = re.compile(r"(?<=[^\W_])(?<!%[0-9A-F]{2})(?<!\\[nrt])")
"""After a letter or a digit that is not the end of an escape."""
_URL_PASSWORD = re.compile(
    r"""
    (?: ://[^\s/:@"'\[]{0,200}: (?!\d{1,5}[?#,;)>|]) (?=[^\s/"\\]{1,500}@)  # the user, if no port follows
        (?P<user>[^\s/"\\]{1,500}) (?=@)
    |   [?&](?:ssl)?password= (?P<query>[^\s&#"'\\]{1,500}) )
    """,
    re.VERBOSE,
)
_PARAMETER = re.compile(r"(?:&amp;|[?&#])([\w.%\[\]-]{1,64})=")
"""The name of a parameter in a URL's query or fragment, also in HTML."""
_PARAMETER_VALUE = re.compile(r"""[^\s&#"'\\<>]+""")
_LONG_VALUE = "x" * _LONG
"""Stands for a parameter's value, so that its name alone decides."""
_NO_PASSWORD = re.compile(r"\*+|\{[^{}]*\}|\[redacted\].*")
"""A password that is hidden already, or a template's field in a line of source code."""

Span = tuple[int, int]


class Secret(NamedTuple):
    value: str
    is_certain: bool
    """Whether it is as surely secret as its redactor's names are. A harmless part of a hidden object is not."""


def own_secret(value: str) -> Secret:
    """Return a value that has a secret name of its own."""
    return Secret(value, True)


def secrets_in(redactor: Redactor, text: str, shown: Any) -> list[Secret]:
    """Return the strings and numbers of a JSON text that are redacted in `shown`, and the long passwords of its URLs."""
    passwords = (unquote(text[start:end]) for start, end in _url_passwords(text))
    found = [Secret(each, True) for each in passwords if len(each) >= _LONG]
    with suppress(ValueError, RecursionError):
        value = json.loads(complete_json(text) if isinstance(text, TruncatedJson) else text)
        found += _hidden(redactor, value, shown, is_inside=False)
    return found


def has_url_password(text: str) -> bool:
    return isinstance(text, str) and bool(_url_passwords(text))  # SQLite returns a corrupt value as bytes


def without_url_passwords(text: str) -> str:
    """Return a text with a placeholder for the password of each URL.

    >>> without_url_passwords("redis://:p@ss@cache:6379/0, https://shop:8443?to=ann@example.org")
    'redis://:[redacted]@cache:6379/0, https://shop:8443?to=ann@example.org'
    """
    return _replaced(text, _url_passwords(text))


def has_url_secret(redactor: Redactor, text: str) -> bool:
    return isinstance(text, str) and bool(_url_secrets(redactor, text))


def without_url_secrets(redactor: Redactor, text: str) -> str:
    """Like `without_url_passwords`, and also for each parameter with a secret name. It is for a text that is only shown.

    >>> without_url_secrets(Redactor(), "/me?access_token=hunter2&token_type=bearer&max_tokens=9")
    '/me?access_token=[redacted]&token_type=bearer&max_tokens=9'
    """
    return _replaced(text, _url_secrets(redactor, text))


class Mask:
    """Replaces secrets and the passwords of URLs in texts. With `for_store`, it takes only the secrets that are certain.

    With a `redactor`, it also replaces the secret parameters of any URL.

    >>> secrets = [own_secret("Bearer 4eC39HqLyjWDarjt"), Secret("737", is_certain=False)]
    >>> Mask(secrets)("4eC39HqLyjWDarjt, 737, 7370"), Mask(secrets, for_store=True)("4eC39HqLyjWDarjt, 737")
    ('[redacted], [redacted], 7370', '[redacted], 737')
    """

    def __init__(self, secrets: Iterable[Secret] = (), *, for_store: bool = False, redactor: Redactor | None = None) -> None:
        self._redactor = redactor
        self._for_store = for_store
        self.spellings: set[str] = set()
        self._beginnings = _Beginnings()
        self._reversed_ends = _Beginnings()
        self.add(secrets)

    def add(self, secrets: Iterable[Secret]) -> None:
        shortest_line = _LONG if self._for_store else _WORD
        for value, is_certain in secrets:
            if self._for_store and not is_certain:
                continue
            shortest = DISTINCTIVE if self._for_store and len(value) >= DISTINCTIVE else _WORD
            for each in _spellings(value, shortest, shortest_line) - self.spellings:
                self.spellings.add(each)
                self._beginnings.add(each)
                if len(each) > DISTINCTIVE:
                    self._reversed_ends.add(each[::-1])

    def __call__(self, text: str) -> str:
        return _replaced(text, self.masked_spans(text))

    def masked_spans(self, text: str) -> list[Span]:
        """Like `spans`, and with the secrets of URLs."""
        spans = _url_passwords(text) if self._redactor is None else _url_secrets(self._redactor, text)
        return _merged([*spans, *self.spans(text)]) if self.spellings else spans

    def spans(self, text: str) -> list[Span]:
        """Return where a text has secrets, in order and without overlaps."""
        found = [span for span in self._beginnings.find(text) if span[1] - span[0] >= DISTINCTIVE or _is_word(text, *span)]
        backwards = text[::-1]
        ends = list(self._reversed_ends.find(backwards))
        if CUT in text or "..." in text:
            found += self._beginnings.find_cut(text, DISTINCTIVE if self._for_store else _CUT_SHOWN)
            ends += self._reversed_ends.find_cut(backwards, DISTINCTIVE)
        return _merged(found + [(len(text) - end, len(text) - start) for start, end in ends])


class _Beginnings:
    """Finds strings in texts: whole, by a long beginning, or by a shorter one before an ellipsis."""

    def __init__(self) -> None:
        self._sorted: list[str] = []
        self._keys: set[str] = set()
        self._lengths: set[int] = set()

    def add(self, string: str) -> None:
        insort(self._sorted, string)
        self._keys.add(string[:_LONG])
        self._lengths.add(min(len(string), _LONG))

    def find(self, text: str) -> Iterator[Span]:
        keys = self._keys
        if len(keys) > _FEW:
            keys = keys & {text[at : at + length] for length in self._lengths for at in range(len(text))}
        for key in keys:
            at = text.find(key)
            while at >= 0:
                end = at + (len(key) if len(key) < _LONG else self._common(text[at : at + LINE_BYTES]))
                yield at, end
                at = text.find(key, end)

    def find_cut(self, text: str, shortest: int) -> Iterator[Span]:
        """Only Rota's own ellipsis may follow fewer than `DISTINCTIVE` characters: three dots also end a sentence."""
        for cut in _ELLIPSIS.finditer(text):
            end = cut.start()
            min_length = shortest if cut[1] == CUT else DISTINCTIVE
            for length in range(min_length, min(_LONG, end + 1)):
                if self._common(text[end - length : end]) == length:
                    yield end - length, end

    def _common(self, text: str) -> int:
        """Return the most characters with which the text and one of the strings both begin."""
        at = bisect(self._sorted, text)
        neighbours = self._sorted[max(0, at - 1) : at + 1]
        return max((len(commonprefix([text, each])) for each in neighbours), default=0)  # noqa: RUF071  # these are no paths


def _is_word(text: str, start: int, end: int) -> bool:
    return not (_IN_WORD.match(text, start) or text[end : end + 1].isalnum())


def _url_passwords(text: str) -> list[Span]:
    if not (("@" in text and "://" in text) or "password=" in text):
        return []
    spans = (match.span(match.lastgroup or 0) for match in _URL_PASSWORD.finditer(text))
    return [(start, end) for start, end in spans if not _NO_PASSWORD.fullmatch(text, start, end)]


def _url_secrets(redactor: Redactor, text: str) -> list[Span]:
    spans = _url_passwords(text)
    if "=" not in text:
        return _merged(spans)
    end = 0
    for parameter in _PARAMETER.finditer(text):
        name = unquote(parameter[1])
        if parameter.start() < end or not redactor.is_secret(name, _LONG_VALUE) or DESCRIPTION.search(letters_of(name)):
            continue
        if value := _PARAMETER_VALUE.match(text, parameter.end()):
            end = value.end()
            is_count = len(value[0]) < _LONG and value[0].rstrip(".,;:)").isdecimal() and not redactor.is_secret(name, 0)
            if not is_count and not _NO_PASSWORD.fullmatch(value[0]):
                spans.append(value.span())
    return _merged(spans)


def _merged(spans: list[Span]) -> list[Span]:
    merged: list[Span] = []
    for start, end in sorted(spans):
        if merged and start < merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        else:
            merged.append((start, end))
    return merged


def _replaced(text: str, spans: list[Span]) -> str:
    if not spans:
        return text
    parts, at = [], 0
    for start, end in spans:
        parts += [text[at:start], REDACTED]
        at = end
    return "".join([*parts, text[at:]])


def _hidden(redactor: Redactor, value: Any, shown: Any, *, is_inside: bool) -> Iterator[Secret]:
    """Yield the secrets of a value. `is_inside` says that it is part of a list or an object that is hidden as a whole."""
    if not (is_inside or shown is REDACTED) and value == shown:  # much faster than walking it
        return
    if isinstance(value, dict) and value.get("__type__") == "uuid" and (is_inside or shown is REDACTED):
        yield own_secret(str(without_type_tags(value)))  # Kombu stores it without its dashes
    if shown is REDACTED and isinstance(value, dict | list):
        yield from _hidden(redactor, value, redactor.value(value), is_inside=True)
    elif isinstance(value, dict) and isinstance(shown, dict):
        for key in value.keys() - {TRUNCATED_KEY, CELERY_ENVELOPE}:  # an envelope has the task's name and other harmless words
            yield from _hidden(redactor, value[key], shown.get(key), is_inside=is_inside)
    elif isinstance(value, list) and isinstance(shown, list):
        for item, shown_item in zip(value, shown, strict=False):
            yield from _hidden(redactor, item, shown_item, is_inside=is_inside)
    elif value is None or isinstance(value, bool | dict | list):
        return
    elif shown is REDACTED:
        yield own_secret(str(value))
    elif is_inside:
        yield Secret(str(value), isinstance(value, str) and len(value) >= _LONG)


def _spellings(secret: str, shortest: int, shortest_line: int) -> set[str]:
    """Return how a secret appears in a text: whole or in parts, in a `repr`, JSON or a URL, and decoded from base64."""
    if len(secret) < shortest:
        return set()
    forms = {secret}
    if not _PLAIN.fullmatch(secret):
        raw = secret[:LINE_BYTES].encode(errors="replace")
        forms |= {
            secret.strip(),
            repr(secret)[1:-1],
            json.dumps(secret)[1:-1],
            quote(raw),
            quote(raw, safe=""),
            quote_plus(raw),
        }
        forms.add(repr(f'"{secret}')[2:-1])  # inside a text with both kinds of quotes
        forms.update(line for line in secret.splitlines() if len(line) >= shortest_line)
        forms.update(word for word in re.split(r"[\s;=]", secret) if len(word) >= _LONG)
    with suppress(ValueError):
        if len(secret) % 4 == 0 and len(data := base64.b64decode(secret, validate=True)) > _WORD:
            forms |= {repr(data)[2:-1], data.decode(errors="replace")}
    # A text may be masked twice.
    return {escape(form[:LINE_BYTES]) for form in forms if len(form.strip()) >= shortest and form not in REDACTED}
