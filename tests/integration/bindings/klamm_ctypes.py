"""A minimal ctypes binding for the C library. It covers only what the test needs."""
import ctypes
import os
from ctypes import POINTER, byref, c_char_p, c_int32, c_int64, c_size_t, c_void_p

LIBRARY = ctypes.CDLL(os.environ["KLAMM_C_LIBRARY"])
DEFAULT_TIMEOUT = -1


class Partition(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("topic", c_char_p),
        ("partition", c_int32),
        ("has_leader_epoch", c_int32),
        ("leader_epoch", c_int32),
        ("reserved", c_int32),
        ("offset", c_int64),
        ("timestamp", c_int64),
        ("metadata", c_char_p),
    ]


class ProducerRecord(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("topic", c_char_p),
        ("key", c_char_p),
        ("key_size", c_size_t),
        ("value", c_char_p),
        ("value_size", c_size_t),
        ("headers", c_void_p),
        ("header_count", c_size_t),
        ("has_partition", c_int32),
        ("partition", c_int32),
        ("has_timestamp", c_int32),
        ("reserved", c_int32),
        ("timestamp", c_int64),
        ("user", c_void_p),
    ]


class Delivery(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("user", c_void_p),
        ("topic", c_char_p),
        ("offset", c_int64),
        ("timestamp", c_int64),
        ("error", c_void_p),
        ("error_code", c_int32),
        ("partition", c_int32),
    ]


DELIVERY_FN = ctypes.CFUNCTYPE(None, POINTER(Delivery), c_void_p)


class ProducerOptions(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("on_delivery", DELIVERY_FN),
        ("user", c_void_p),
        ("delivery_queue_limit", c_size_t),
    ]


class ConsumerRecord(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("topic", c_char_p),
        ("offset", c_int64),
        ("timestamp", c_int64),
        ("key", c_void_p),
        ("key_size", c_size_t),
        ("value", c_void_p),
        ("value_size", c_size_t),
        ("headers", c_void_p),
        ("headers_size", c_size_t),
        ("header_count", c_size_t),
        ("partition", c_int32),
        ("leader_epoch", c_int32),
        ("timestamp_type", c_int32),
        ("reserved", c_int32),
    ]


class NewTopic(ctypes.Structure):
    _fields_ = [
        ("struct_size", c_size_t),
        ("name", c_char_p),
        ("partitions", c_int32),
        ("replication_factor", c_int32),
        ("configs", c_void_p),
        ("config_count", c_size_t),
    ]


STRUCTS = {
    "klamm_partition_t": Partition,
    "klamm_producer_record_t": ProducerRecord,
    "klamm_delivery_t": Delivery,
    "klamm_producer_options_t": ProducerOptions,
    "klamm_consumer_record_t": ConsumerRecord,
    "klamm_new_topic_t": NewTopic,
}

for name, result, *arguments in [
    ("error_code", c_int32, c_void_p),
    ("error_name", c_char_p, c_void_p),
    ("error_message", c_char_p, c_void_p),
    ("error_is_retriable", c_int32, c_void_p),
    ("error_free", None, c_void_p),
    ("error_code_name", c_char_p, c_int32),
    ("config_new", c_void_p),
    ("config_free", None, c_void_p),
    ("partitions_new", c_void_p),
    ("partitions_free", None, c_void_p),
    ("partitions_count", c_size_t, c_void_p),
    ("partitions_at", POINTER(Partition), c_void_p, c_size_t),
    ("producer_free", None, c_void_p),
    ("consumer_free", None, c_void_p),
    ("consumer_wakeup", None, c_void_p),
    ("admin_free", None, c_void_p),
    ("deliveries_free", None, c_void_p),
    ("records_free", None, c_void_p),
    ("group_metadata_free", None, c_void_p),
    ("error_is_abortable", c_int32, c_void_p),
    ("error_is_fatal", c_int32, c_void_p),
]:
    function = getattr(LIBRARY, "klamm_" + name)
    function.restype, function.argtypes = result, arguments
    globals()[name] = function


class Error(Exception):
    def __init__(self, error):
        self.code, self.name, self.retriable = (
            LIBRARY.klamm_error_code(error),
            LIBRARY.klamm_error_name(error).decode(),
            bool(LIBRARY.klamm_error_is_retriable(error)),
        )
        self.abortable, self.fatal = bool(LIBRARY.klamm_error_is_abortable(error)), bool(
            LIBRARY.klamm_error_is_fatal(error)
        )
        super().__init__(LIBRARY.klamm_error_message(error).decode())
        LIBRARY.klamm_error_free(error)


def call(name, *arguments):
    """Calls a function, supplying its final error argument. Raises Error on failure."""
    error = c_void_p()
    if getattr(LIBRARY, "klamm_" + name)(*arguments, byref(error)) != 0:
        raise Error(error)


def made(name, *arguments):
    """Like call(), for a function whose last output is a new object. Returns that object."""
    handle = c_void_p()
    call(name, *arguments, byref(handle))
    return handle


def sized(struct, **fields):
    return struct(struct_size=ctypes.sizeof(struct), **fields)


def partitions(*entries):
    """Builds a partition list from (topic, partition, offset) entries."""
    made_list = c_void_p(LIBRARY.klamm_partitions_new())
    for topic, partition, offset in entries:
        call("partitions_add", made_list, topic, c_int32(partition), c_int64(offset))
    return made_list


def read(name, handle, struct, capacity=500):
    """Reads all rows of a batch, `capacity` rows per C call."""
    rows, count = (struct * capacity)(), c_size_t()
    rows[0].struct_size = ctypes.sizeof(struct)
    while True:
        call(name, handle, rows, c_size_t(capacity), byref(count))
        if count.value == 0:
            return
        yield from rows[: count.value]
