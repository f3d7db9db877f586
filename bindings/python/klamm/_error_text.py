"""Describes errors without the record's data, because they end up in logs and in the headers of dead letters."""

import re
from collections.abc import Iterable
from typing import Any

_FIELD_NAME = re.compile(r"(?!(.*[0-9]){4})[A-Za-z_$-][A-Za-z0-9_$-]{0,63}")
_QUOTING_TYPES = {"union_tag_invalid": "the tag is unknown", "uuid_parsing": "the value is not a valid UUID"}


def path_text(steps: Iterable[object]) -> str:
    """Returns a path such as $.lines[2].price. A key that looks unlike a field's name may be data, and becomes [*]."""

    def text(step: object) -> str:
        if isinstance(step, int):
            return f"[{step}]" if 0 <= step < 10_000 else "[*]"  # it may also be a dict's key
        return f".{step}" if isinstance(step, str) and _FIELD_NAME.fullmatch(step) else "[*]"

    return "$" + "".join(map(text, steps))


def quotes_data(error: BaseException) -> bool:
    """Says whether it is pydantic's ValidationError, whose text has the input. A traceback must not print it."""
    return type(error).__module__.startswith("pydantic_core") and hasattr(error, "errors")


def _describe_problem(problem: dict[str, Any]) -> str:
    return f"{path_text(problem['loc'])}: {_QUOTING_TYPES.get(problem['type'], problem['msg'])}"


def text_of_error(error: Any) -> str:
    """Like str(), but leaves out the input that pydantic quotes."""
    if not quotes_data(error):
        return str(error)
    return f"invalid {error.title}: " + "; ".join(map(_describe_problem, error.errors()[:10]))


def describe(error: Exception) -> str:
    return text_of_error(error)[:1000] or type(error).__name__


def safe_cause(error: Exception) -> Exception | None:
    """Returns what to raise from. Without a `__cause__`, the error is still the `__context__`."""
    return None if quotes_data(error) else error
