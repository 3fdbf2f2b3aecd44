"""Validates email addresses and renders them for the envelope and for headers."""

from __future__ import annotations

from collections.abc import Iterator
from email.errors import InvalidHeaderDefect
from email.headerregistry import Address, AddressHeader, Group

from msgspec import Struct

from rota.codec.values import brief
from rota.errors import DriverMissing
from rota.mail.errors import MessageRefused
from rota.mail.message.encoding import encoded_words, join_tokens

_SPECIALS = frozenset('()<>[]:;@\\,."')


class Mailbox(Struct, frozen=True):
    """An envelope address, with its domain in ASCII, and its display name."""

    address: str
    name: str = ""

    @property
    def utf8(self) -> bool:
        """Whether the address requires a server with SMTPUTF8."""
        return not self.address.isascii()


def mailbox(text: str, name: str = "", header_name: str = "address") -> Mailbox:
    """Validate a bare address. Raises `MessageRefused`, with `header_name` in the message, if it is invalid.

    >>> mailbox("ada@bücher.example").address
    'ada@xn--bcher-kva.example'
    """
    try:
        return Mailbox(_normalize(text), name)
    except DriverMissing:  # also a ValueError, but not about the address
        raise
    except ValueError as error:
        raise MessageRefused(f"{header_name}: {brief(text)} is not a valid address: {_error_text(error)}") from None


def mailboxes(header: object, header_name: str) -> list[Mailbox]:
    """Return every mailbox in an address header, including those in groups. Raises `MessageRefused`."""
    return [_to_mailbox(address, header_name) for group in groups(header, header_name) for address in group.addresses]


def groups(header: object, header_name: str) -> tuple[Group, ...]:
    """Return the groups of an address header. An ungrouped address is a group without a name."""
    if not isinstance(header, AddressHeader):
        raise MessageRefused(f"{header_name}: not parsed as an address header: use an EmailMessage with the default policy")
    # The parser accepts anything and records what it skipped as defects, such as a second address with no comma.
    defects = [each for each in header.defects if isinstance(each, InvalidHeaderDefect)]  # type: ignore[attr-defined]
    if defects:
        for group in header.groups:
            for address in group.addresses:
                _to_mailbox(address, header_name)  # may raise a more specific error
        raise MessageRefused(f"{header_name}: {brief(str(header))} is not a valid address list: {defects[0]}")
    try:
        "".join(name or "" for group in header.groups for name in _names(group)).encode()
    except UnicodeEncodeError as error:  # str(header) hides it behind a replacement character
        raise MessageRefused(f"{header_name}: a name contains a lone surrogate: decode the text correctly first") from error
    return tuple(header.groups)


def _names(group: Group) -> Iterator[str | None]:
    yield group.display_name
    for address in group.addresses:
        yield address.display_name


def render_address_header(name: str, header: object) -> tuple[str, bool]:
    """Return an address header, folded between addresses, and whether it requires SMTPUTF8."""
    entries: list[list[str]] = []
    utf8 = False
    for group in groups(header, name):
        found = [_to_mailbox(address, name) for address in group.addresses]
        utf8 = utf8 or any(each.utf8 for each in found)
        members = [_tokens(each) for each in found]
        entries += members if group.display_name is None else _group_tokens(group.display_name, members)
    for entry in entries[:-1]:
        entry[-1] += ","
    first, *others = entries or [[""]]
    return "\n".join([join_tokens([f"{name}:", *first]), *(join_tokens([f" {head}", *tail]) for head, *tail in others)]), utf8


def _to_mailbox(address: Address, header_name: str) -> Mailbox:
    return mailbox(address.addr_spec, address.display_name, header_name)


def _tokens(box: Mailbox) -> list[str]:
    return [*_phrase(box.name), f"<{box.address}>"] if box.name else [box.address]


def _group_tokens(name: str, members: list[list[str]]) -> list[list[str]]:
    """Return the members' tokens with the group's name and colon before the first and a semicolon after the last."""
    # White space must separate an encoded word from the colon (RFC 2047 5).
    label = [*encoded_words(name), ":"] if _needs_encoding(name) else [f"{_plain_phrase(name)}:"]
    first, *others = members or [[""]]
    entries = [[*label, *first], *others]
    entries[-1][-1] += ";"
    return entries


def _phrase(name: str) -> list[str]:
    """Return the tokens of a display name.

    The first encoded word is not shortened to fit after the header's name: some parsers show a space where a name is split.
    """
    return encoded_words(name) if _needs_encoding(name) else [_plain_phrase(name)]


def _needs_encoding(name: str) -> bool:
    return not name.isascii() or "=?" in name or len(name) > 200


def _plain_phrase(name: str) -> str:
    return _quoted(name) if _SPECIALS.intersection(name) or name != " ".join(name.split()) else name


def _quoted(name: str) -> str:
    escaped = name.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'


def _normalize(text: str) -> str:
    """Return the address with its domain in ASCII. Raises `ValueError` with the reason if it is invalid."""
    try:
        from email_validator import SPECIAL_USE_DOMAIN_NAMES, validate_email
    except ModuleNotFoundError as error:
        raise DriverMissing("mail needs email-validator: pip install 'rota[mail]'") from error

    def check(text: str) -> str:
        found = validate_email(
            text, check_deliverability=False, allow_quoted_local=True, allow_domain_literal=True, globally_deliverable=False
        )
        # The validator lowercases role names such as Sales, but a local part is case-sensitive (RFC 5321 2.4).
        given = found.original.rpartition("@")[0].strip('"').replace("\\", "")
        local = given if given.lower() == found.local_part else found.local_part
        return f"{local}@{found.ascii_domain}"

    domain = text.rpartition("@")[2].lower()
    if any(domain == name or domain.endswith(f".{name}") for name in SPECIAL_USE_DOMAIN_NAMES):
        # The validator rejects special-use domains such as localhost, but local mail and tests need them.
        return check(f"{text}.com").removesuffix(".com")
    return check(text)


def _error_text(error: Exception) -> str:
    text = str(error)
    return (text[:1].lower() + text[1:]).rstrip(".")
