"""Describes errors without the record's data, because they end up in logs and in the headers of dead letters."""

import re
from collections.abc import Container, Iterable
from typing import Any

_FIELD_NAME = re.compile(r"(?!(.*[0-9]){4})[A-Za-z_$-][A-Za-z0-9_$-]{0,63}")
_QUOTING_TYPES = {"union_tag_invalid": "the tag is unknown", "uuid_parsing": "the value is not a valid UUID"}


def path_text(steps: Iterable[object], names: Container[object] | None = None) -> str:
    """Returns a path such as $.lines[2].price. A key that is not among the fields' `names` is data, and becomes [*].

    Without `names`, it goes by whether the key looks like a field's name.
    """

    def text(step: object) -> str:
        if isinstance(step, int):
            return f"[{step}]" if 0 <= step < 10_000 else "[*]"  # it may also be a dict's key
        is_field = isinstance(step, str) and (_FIELD_NAME.fullmatch(step) if names is None else step in names)
        return f".{step}" if is_field else "[*]"

    return "$" + "".join(map(text, steps))


def quotes_data(error: BaseException) -> bool:
    """Says whether it is pydantic's ValidationError, whose text has the input. A traceback must not print it."""
    return type(error).__module__.startswith("pydantic_core") and hasattr(error, "errors")


def _describe_problem(problem: dict[str, Any], names: Container[object] | None) -> str:
    path = path_text(problem["loc"], names)
    if problem["type"] == "extra_forbidden":  # the class does not know this field
        path = path_text(problem["loc"][:-1], names) + path_text(problem["loc"][-1:]).removeprefix("$")
    return f"{path}: {_QUOTING_TYPES.get(problem['type'], problem['msg'])}"


def text_of_error(error: Any) -> str:
    """Like str(), but leaves out the input that pydantic quotes."""
    if not quotes_data(error):
        return str(error)
    names = getattr(error, "_klamm_names", None)  # from Model.validator()
    return f"invalid {error.title}: " + "; ".join(_describe_problem(problem, names) for problem in error.errors()[:10])


def describe(error: Exception) -> str:
    return text_of_error(error)[:1000] or type(error).__name__


def safe_cause(error: Exception) -> Exception | None:
    """Returns what to raise from. Without a `__cause__`, the error is still the `__context__`."""
    return None if quotes_data(error) else error
