"""Gives each alias of Django's `CACHES` a prefix of its own, so that `clear` spares the others.

The prefix is `django:ALIAS:`, or `KEY_PREFIX.django:ALIAS:`. It depends only on the alias's own
name and settings, so a change to another alias never moves its values.

Django's contract for backends has two exceptions, for aliases without a `KEY_PREFIX`: one with
another `VERSION` addresses the values of `default`, and those with a `KEY_FUNCTION` address each
other's. `clear` refuses where that would make it delete the values of another alias.
"""

import inspect
from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import quote

from ._adapters import valid_key

DEFAULT_ALIAS = "default"
#: Both names and a version fit into the part of a long key that is kept.
_MAX_NAME_BYTES = 64
#: In the place of an alias's name. `quote` leaves it in no real name.
_CUSTOM_KEYS = "+"


class KeySpace(NamedTuple):
    #: It precedes the result of the key function.
    prefix: str
    #: What `clear` deletes.
    owned_prefix: str
    #: The prefix of the keys that it writes, unless a call names another version.
    written_prefix: str


def key_space(alias: str, params: Mapping[str, Any]) -> KeySpace:
    key_prefix, version = params.get("KEY_PREFIX", ""), params.get("VERSION", 1)
    has_function = params.get("KEY_FUNCTION") is not None
    is_evictable = params.get("OPTIONS", {}).get("evictable")
    is_separate = key_prefix or is_evictable or alias == DEFAULT_ALIAS
    is_version_of_default = not (is_separate or has_function or version == 1)
    if is_version_of_default:
        name = DEFAULT_ALIAS
    else:
        name = _CUSTOM_KEYS if has_function and not is_separate else _name(alias)
    prefix = f"{_name(key_prefix)}.django:{name}:" if key_prefix else f"django:{name}:"
    written = prefix if has_function else f"{prefix}{key_prefix}:{version}:"
    return KeySpace(prefix, written if is_version_of_default else prefix, written)


def _name(name: object) -> str:
    quoted = quote(str(name), safe="", errors="surrogatepass")
    # `valid_key` must leave a prefix as it is, and would replace its own mark.
    return valid_key(quoted, _MAX_NAME_BYTES).replace("^", "+")


def affected_aliases(
    alias: str, aliases: Mapping[str, Mapping[str, Any]], session_alias: str
) -> list[str]:
    """The other aliases whose values `clear` must not delete, but would."""
    own = key_space(alias, aliases[alias])
    return [
        other
        for other, params in aliases.items()
        if other != alias
        and key_space(other, params).written_prefix.startswith(own.owned_prefix)
        # All versions of `default` are its own.
        and (alias != DEFAULT_ALIAS or other == session_alias)
    ]


def alias_being_created() -> str | None:
    """Django passes a backend its settings but not its alias, and two aliases may be equal."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        if frame.f_code.co_qualname == "CacheHandler.create_connection":
            return str(frame.f_locals["alias"])
    return None
