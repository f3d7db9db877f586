"""Makes a random schema, a second version of it by random edits, and values of the first."""

import copy
import json
import math
import random
import re
import struct
import uuid

from readable import FRACTION_DIGITS, readable

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
SIMPLE = ["null", "boolean", "int", "long", "string"]
PROMOTIONS = {
    "int": ["long", "float", "double"],
    "long": ["float", "double"],
    "float": ["double"],
    "bytes": ["string"],
    "string": ["bytes"],
}
LOGICAL_TYPES = {
    "int": ["date", "time-millis"],
    "long": ["time-micros"] + [f"{zone}timestamp-{unit}" for zone in ("", "local-") for unit in FRACTION_DIGITS],
    "string": ["custom", "uuid"],
}
# "BARE(1e3)" becomes 1e3, with that spelling. "QUOTED(1e3)" becomes "1e3", except for fastavro, which refuses it.
ODD_NUMBERS = "0.00 -0 -0.0 1e3 1E+7 1.50 9999999.0 0.001 9e-4 2e23 5e-324 1e-400 0.1234567890123456789012".split()
ODD_ATTRIBUTES = [2**63 - 1, "BARE({'k':1,'j':[2.0e0],'k':3})", None, "\x7f\x1f/é", {}]
RESERVED = ["doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "aliases"]
NAMESPACES = ["shop", "shop", "org.example"]


class Type:
    """`slots` holds a record's fields, a union's branches, or the item of an array or a map."""

    def __init__(self, kind, slots=()):
        self.kind, self.slots, self.attributes = kind, list(slots), {}
        self.name = None
        self.first_name = None

    @property
    def label(self):
        return self.name or self.kind


class Slot:
    def __init__(self, type, name=None, has_default=False):
        self.type, self.name, self.has_default, self.attributes = type, name, has_default, {}


def slots_under(slot, seen):
    yield slot
    if slot.type not in seen:
        seen.add(slot.type)
        for child in slot.type.slots:
            yield from slots_under(child, seen)


def height(type, outer=()):
    """Returns the depth of the smallest value, which is infinite if a record always contains itself."""
    if type in outer:
        return math.inf
    if type.kind not in ("record", "union"):
        return 0
    heights = [height(slot.type, (*outer, type)) for slot in type.slots]
    return min(heights, default=math.inf) if type.kind == "union" else 1 + max(heights, default=0)


def is_valid(root):
    for slot in slots_under(root, set()):
        labels = [branch.type.label for branch in slot.type.slots if slot.type.kind == "union"]
        if "union" in labels or len(set(labels)) < len(labels) or height(slot.type) == math.inf:
            return False
    return True


def as_json(value):
    """Converts fastavro's notation, where a union's value is (branch, value), to Avro's JSON encoding."""
    if isinstance(value, tuple):
        return None if value[0] == "null" else {value[0]: as_json(value[1])}
    if isinstance(value, dict):
        return {key: as_json(item) for key, item in value.items()}
    if isinstance(value, list):
        return [as_json(item) for item in value]
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)
    return value.decode("latin-1") if isinstance(value, bytes) else value


def spelled(text):
    text = re.sub(r'"BARE\((.*?)\)"', lambda match: match[1].replace("'", '"'), text)
    return re.sub(r"QUOTED\((.*?)\)", r"\1", text)


class Case(random.Random):
    def __init__(self, seed, values):
        super().__init__(seed)
        self.number, self.names = seed, 0
        old = None
        while not old or not is_valid(old):
            old = Slot(self.type(3, [], "record" if self.chance(0.85) else None))
        new, edits = old, self.randint(1, 5)
        while edits:
            edited = copy.deepcopy(new)
            self.edit(edited)
            if is_valid(edited):
                new, edits = edited, edits - 1
        writer, reader = (old, new) if self.chance(0.75) else (new, old)
        # A writer's defaults have no effect, and Java fails on them when it applies aliases.
        for slot in slots_under(writer, set()):
            slot.has_default = False
        texts = [json.dumps(self.schema(root.type, "", set())) for root in (writer, reader)]
        self.texts = list(map(spelled, texts))
        self.writer, self.reader = (json.loads(spelled(text.replace("QUOTED", "BARE"))) for text in texts)
        written = {slot.type.first_name: slot.type.name for slot in slots_under(writer, set())}
        types = (slot.type for slot in slots_under(reader, set()))
        self.renamed = {
            type.name: written[type.first_name]
            for type in types
            if written.get(type.first_name, type.name) != type.name
        }
        self.values = [self.value(writer.type, 4) for _ in range(values)]
        self.readable = [readable(writer.type, value) for value in self.values]

    def chance(self, probability):
        return self.random() < probability

    def name(self, prefix):
        self.names += 1
        return f"{prefix}{self.names}"

    def odd_number(self):
        digits = f"{self.randint(-999, 999)}.{self.getrandbits(self.randint(1, 70))}e{self.randint(-25, 25)}"
        return f"BARE({self.choice([digits, self.choice(ODD_NUMBERS)])})"

    def odd_attributes(self, type):
        """Returns custom attributes, and reserved ones that mean nothing in this type."""
        unused = ["items", "values"] if type.name else RESERVED
        names = self.sample(["x", "y", "order", *unused] + ["default"] * (type.kind != "enum"), self.randint(1, 3))
        return {name: self.choice([self.odd_number(), self.choice(ODD_ATTRIBUTES)]) for name in names}

    def field(self, depth, named, defaults):
        field = Slot(self.type(depth, named), self.name("f"), self.chance(defaults))
        if self.chance(0.1):
            field.attributes = {
                "z": [self.odd_number(), {"b": None, "a": True}],
                "size": self.choice(ODD_ATTRIBUTES),
                "aliases": self.choices([self.name("g"), self.name("h.g"), self.name(".g")], k=self.randint(0, 3)),
                "doc": 'a "field"',
                "order": self.choice(["ascending", "ignore"]),
            }
        return field

    def type(self, depth, named, kind=None):
        if named and self.chance(0.12):
            return self.choice(named)
        nested = ["record", "record", "union", "union", "union", "array", "map"] if depth > 0 else []
        type = Type(kind or self.choice([*PRIMITIVES, "enum", "fixed", *nested]))
        if type.kind in ("record", "enum", "fixed"):
            type.name = self.name(self.choice(NAMESPACES) + ".T")
            type.first_name = type.name
            type.attributes = {"owner": "é", "doc": "a\ntype"} if self.chance(0.1) else {}
            if self.chance(0.1):
                type.attributes["aliases"] = self.choices([self.name(start) for start in ("A", ".A", "shop.A")], k=3)
            named.append(type)
        if type.kind == "record":
            type.slots = [self.field(depth - 1, named, 0.3) for _ in range(self.randint(depth // 2, 2 * depth))]
        elif type.kind == "union":
            branches = [Type("null")] * self.chance(0.6) + [
                self.type(depth - 1, named) for _ in range(self.randint(1, 3))
            ]
            type.slots = list({each.label: Slot(each) for each in branches if each.kind != "union"}.values())
        elif type.kind in ("array", "map"):
            type.slots = [Slot(self.type(depth - 1, named))]
        elif type.kind == "enum":
            type.attributes["symbols"] = [self.name("S") for _ in range(self.randint(1, 4))]
        elif type.kind == "fixed":
            size = self.choice([0, 1, 2, 3, 4, 5, 16, 16])
            type.attributes["size"] = size
            if size == 16 and self.chance(0.5):
                type.attributes["logicalType"] = "uuid"
            elif size > 0 and self.chance(0.5):
                type.attributes |= {"logicalType": "decimal", "precision": 2 * size, "scale": self.randint(0, 2)}
        elif type.kind == "bytes" and self.chance(0.5):
            name = self.choice(["decimal", "decimal", "custom"])
            type.attributes = {"logicalType": name, "precision": self.choice([9, 400]), "scale": self.randint(0, 9)}
        elif type.kind in LOGICAL_TYPES and self.chance(0.4):
            type.attributes["logicalType"] = self.choice(LOGICAL_TYPES[type.kind])
        return type

    def edit_list(self, items, new):
        action = self.random()
        if action < 0.45:
            items.insert(self.randint(0, len(items)), new)
        elif action < 0.75 and len(items) > 1:
            items.pop(self.randrange(len(items)))
        else:
            self.shuffle(items)

    def rename(self, thing, name, aliases):
        if self.chance(aliases):
            thing.attributes.setdefault("aliases", []).append(thing.name)
        thing.name = name

    def edit(self, root):
        slots = list(slots_under(root, set()))
        named = [slot.type for slot in slots if slot.type.name]
        slot = self.choice(slots)
        type = slot.type
        if slot.name and self.chance(0.12):
            self.rename(slot, self.name("f"), 0.7)
        elif type.name and self.chance(0.1):
            self.rename(type, self.name(self.choice(NAMESPACES) + ".T"), 0.7)
        elif type.name and self.chance(0.06):
            self.rename(type, self.name("moved") + "." + type.name.split(".")[-1], 0.3)
        elif self.chance(0.15):
            branches = self.sample([Slot(type), Slot(self.type(1, named))], 2)
            slot.type = self.choice(type.slots).type if type.kind == "union" else Type("union", branches)
        elif self.chance(0.05):
            slot.type = self.type(1, named)
        elif type.kind in ("record", "union"):
            self.edit_list(type.slots, self.field(2, named, 0.8) if type.name else Slot(self.type(1, named)))
        elif type.kind == "enum":
            self.edit_list(type.attributes["symbols"], self.name("S"))
            if "default" in type.attributes or self.chance(0.5):
                type.attributes["default"] = self.choice(type.attributes["symbols"])
        elif type.kind == "fixed" and self.chance(0.3):
            type.attributes["size"] += 1
        elif "logicalType" in type.attributes and self.chance(0.5):
            slot.type = self.type(0, [], type.kind)
        elif type.kind in PROMOTIONS:
            slot.type = self.type(0, [], self.choice(PROMOTIONS[type.kind]))
        else:
            self.edit(root)

    def schema(self, type, outer, defined):
        """Returns the JSON form, with a random choice among the ways to spell a name."""
        if type.kind == "union":
            return [self.schema(slot.type, outer, defined) for slot in type.slots]
        result = {**(self.odd_attributes(type) if self.chance(0.1) else {}), **type.attributes, "type": type.kind}
        if type.kind in ("array", "map"):
            result["items" if type.kind == "array" else "values"] = self.schema(type.slots[0].type, outer, defined)
        if not type.name:
            return type.kind if len(result) == 1 and self.chance(0.9) else result
        space, short = type.name.rsplit(".", 1)
        name = short if space == outer and self.chance(0.7) else type.name
        if type in defined:
            return name
        defined.add(type)
        result.update(self.choice([{"name": name}, {"name": short, "namespace": space}]))
        if type.kind == "record":
            result["fields"] = [
                {
                    **slot.attributes,
                    **self.default(slot, type),
                    "name": slot.name,
                    "type": self.schema(slot.type, space, defined),
                }
                for slot in type.slots
            ]
        return result

    def default(self, field, record):
        if not field.has_default:
            return {}
        if field.type.kind == "double":
            number = self.odd_number().replace("(-0)", "(-0.0)")
            return {"default": number if self.chance(0.8) else number.replace("BARE", "QUOTED")}
        try:
            value = as_json(self.value(field.type, 2, True))
        except RecursionError:  # a record is the first branch of its own field
            return {}
        # Java's parser fails on a default that contains a record whose definition has not ended.
        is_recursive = any(slot.type is record for slot in slots_under(field, set()))
        return {} if is_recursive and "{" in json.dumps(value) else {"default": value}

    def text(self):
        return "".join(self.choices('abc "\\/\n\0\x1f\x7fé€😀', k=self.choice([0, 1, 3, 8, 70])))

    def value(self, type, depth, is_default=False):
        def inner(slot):
            return self.value(slot.type, depth - 1, is_default)

        count = self.randint(0, 3) if depth > 0 else 0
        if type.kind == "union":
            slot = self.choice(type.slots) if depth > 0 else min(type.slots, key=lambda slot: height(slot.type))
            kinds = {each.type.kind for each in type.slots}
            if is_default and (kinds - set(SIMPLE) or kinds >= {"int", "long"}):
                slot = type.slots[0]  # Java's reader takes a branch of these types even if the default does not fit
            return inner(slot) if is_default else (slot.type.label, inner(slot))
        if type.kind == "record":
            return {slot.name: inner(slot) for slot in type.slots}
        if type.kind == "array":
            return [inner(type.slots[0]) for _ in range(count)]
        if type.kind == "map":
            return {key: inner(type.slots[0]) for key in sorted(self.text() for _ in range(count))}
        if type.kind in ("int", "long"):
            bits = 31 if type.kind == "int" else 63
            limit = 1 << min(bits, self.randint(0, bits + 8))
            return self.choice([-limit, limit - 1, self.randrange(-limit, limit)])
        if type.kind in ("float", "double"):
            number = struct.unpack_from(type.kind[0], self.randbytes(8))[0]
            if is_default or math.isnan(number) or self.chance(0.4):
                return self.randint(-999, 999) / 8
            return number if self.chance(0.8) else self.choice([math.nan, math.inf, -math.inf, -0.0])
        if type.kind == "enum":
            return self.choice(type.attributes["symbols"])
        logical = type.attributes.get("logicalType")
        if type.kind == "fixed":
            value = self.randbytes(type.attributes["size"])
            if logical == "decimal":  # with some sign bytes, and never the text of a number, which we refuse
                start = value[: self.randint(1, len(value))].translate(bytes.maketrans(b"+-.,0123456789", bytes(14)))
                return start.rjust(len(value), b"\xff" if start[0] > 127 else b"\0")
            return value
        if logical == "uuid" and self.chance(0.8):
            return str(uuid.UUID(int=self.getrandbits(128)))
        if logical == "decimal":
            return (self.text() or "é").encode()
        # Bytes are valid UTF-8, because they may become a string.
        return {"null": None, "boolean": self.chance(0.5), "string": self.text(), "bytes": self.text().encode()}[
            type.kind
        ]
