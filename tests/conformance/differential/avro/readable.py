"""Says how the tools should show a value, with the help of Python's own types."""

import datetime
import decimal
import json
import math
import re
import uuid

FRACTION_DIGITS = {"millis": 3, "micros": 6, "nanos": 9}
EPOCH = datetime.datetime(1970, 1, 1)


def time_text(logical, value):
    if logical == "date":
        return (EPOCH + datetime.timedelta(days=value)).date().isoformat()
    kind, unit = logical.rsplit("-", 1)
    seconds, fraction = divmod(value, 10 ** FRACTION_DIGITS[unit])
    text = f"{(EPOCH + datetime.timedelta(seconds=seconds)).isoformat()}.{fraction:0{FRACTION_DIGITS[unit]}}"
    if kind == "time":
        return text.startswith("1970-01-01") and text[11:]
    return text + "Z" * (kind == "timestamp")


def decimal_text(type, value):
    number = int.from_bytes(value, "big", signed=True)
    is_padded = type.kind == "bytes" and len(value) > max(number, ~number).bit_length() // 8 + 1
    fits = abs(number) < 10 ** type.attributes["precision"]
    return fits and not is_padded and f"{decimal.Decimal(f'{number}e-' + str(type.attributes['scale'])):f}"


def logical_text(type, logical, value):
    """Returns False for a value without a text."""
    if logical == "decimal":
        return decimal_text(type, value)
    if logical == "uuid" and type.kind == "fixed":
        return str(uuid.UUID(bytes=value))
    if logical == "uuid":
        return bool(re.fullmatch("[0-9a-f-]{36}", value)) and value
    try:
        return time_text(logical, value)
    except OverflowError:
        return False


def readable(type, value):
    if type.kind == "union":
        labels = [slot.type.label for slot in type.slots]
        content = readable(type.slots[labels.index(value[0])].type, value[1])
        return content if value[0] == "null" or ("null" in labels and len(labels) == 2) else {value[0]: content}
    if type.kind == "record":
        return {slot.name: readable(slot.type, value[slot.name]) for slot in type.slots}
    if type.kind == "map":
        return {key: readable(type.slots[0].type, item) for key, item in value.items()}
    if type.kind == "array":
        return [readable(type.slots[0].type, item) for item in value]
    logical = type.attributes.get("logicalType", "custom")
    if logical != "custom" and (logical != "uuid" or type.attributes.get("size", 16) == 16):
        raw = value.encode() if isinstance(value, str) else value
        return logical_text(type, logical, value) or {"$raw": raw if isinstance(raw, int) else raw.decode("latin-1")}
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)
    return value.decode("latin-1") if isinstance(value, bytes) else value
