#include "record.h"

#include "failure.h"

typedef struct {
  PyObject ob_base;
  PyObject *topic, *value;
  /* These two are NULL in a record from the library. In any other, `bytes` is empty. */
  PyObject* key;
  PyObject* headers; /* a tuple, or the record that has them */
  long long offset, timestamp;
  int partition, leader_epoch;
  int key_size; /* -1 for no key */
  int header_count, headers_size;
  short delivery_count; /* 0 outside share groups */
  signed char timestamp_type;
  char bytes[]; /* the encoded headers and the key, which many applications never read */
} Record;

static PyTypeObject* record_type;
/* Keys and values other than bytes may form cycles. Only their records pay for the garbage collector. */
static PyTypeObject* tracked_type;

static PyObject* bytes_or_none(const void* data, size_t size) {
  return data != NULL ? PyBytes_FromStringAndSize(data, (Py_ssize_t)size) : Py_NewRef(Py_None);
}

PyObject* new_record(const klamm_consumer_record_t* row, PyObject* topic) {
  Record* self = PyObject_Malloc(sizeof *self + row->headers_size + row->key_size);
  if (PyObject_Init((PyObject*)self, record_type) == NULL) return NULL;
  self->topic = Py_NewRef(topic);
  self->value = bytes_or_none(row->value, row->value_size);
  self->key = NULL;
  self->headers = NULL;
  self->headers_size = (int)row->headers_size;
  self->key_size = row->key != NULL ? (int)row->key_size : -1;
  if (row->header_count > 0) memcpy(self->bytes, row->headers, row->headers_size);
  if (row->key != NULL) memcpy(self->bytes + row->headers_size, row->key, row->key_size);
  self->offset = row->offset;
  self->timestamp = row->timestamp;
  self->partition = row->partition;
  self->leader_epoch = row->leader_epoch;
  self->delivery_count = (short)row->delivery_count;
  self->header_count = (int)row->header_count;
  self->timestamp_type = (signed char)row->timestamp_type;
  if (self->value == NULL) Py_CLEAR(self);
  return (PyObject*)self;
}

PyObject* new_records(klamm_records_t* records, PyObject** topic) {
  enum { CHUNK = 64 };
  klamm_consumer_record_t rows[CHUNK];
  rows[0].struct_size = sizeof *rows;
  const Py_ssize_t total = (Py_ssize_t)klamm_records_count(records);
  PyObject* tuple = PyTuple_New(total);
  const char* name = NULL;
  size_t count;
  for (Py_ssize_t i = 0; i < total && tuple != NULL; i++) {
    if (i % CHUNK == 0) klamm_records_read(records, rows, CHUNK, &count, NULL);
    const klamm_consumer_record_t* row = &rows[i % CHUNK];
    bool has_topic = true;
    if (row->topic != name) {
      name = row->topic;
      has_topic = cache_text(topic, name);
    }
    PyObject* record = has_topic ? new_record(row, *topic) : NULL;
    if (record == NULL || PyTuple_SetItem(tuple, i, record) < 0) Py_CLEAR(tuple);
  }
  /* Reading on ends the library's view of the loop. From here on, the package knows which records are finished. */
  if (tuple != NULL && total > 0) klamm_records_read(records, rows, 1, &count, NULL);
  return tuple;
}

static PyObject* records_at(PyObject* Py_UNUSED(module), PyObject* address) {
  klamm_records_t* records = PyLong_AsVoidPtr(address);
  if (PyErr_Occurred()) return NULL;
  PyObject* topic = NULL;
  klamm_records_rewind(records);
  PyObject* tuple = new_records(records, &topic);
  Py_XDECREF(topic);
  return tuple;
}

/* Keeps the GIL, because the library only notes the acknowledgements. */
static PyObject* acknowledge(PyObject* Py_UNUSED(module), PyObject* arguments) {
  unsigned long consumer;
  PyObject* records;
  int type;
  if (!PyArg_ParseTuple(arguments, "kO!i", &consumer, &PyTuple_Type, &records, &type)) return NULL;
  for (Py_ssize_t i = 0; i < Py_SIZE(records); i++) {
    PyObject* item = PyTuple_GetItem(records, i);
    if (!PyObject_TypeCheck(item, record_type)) return PyErr_Format(PyExc_TypeError, "acknowledge() takes records");
    const Record* record = (Record*)item;
    const char* topic = PyUnicode_AsUTF8AndSize(record->topic, NULL);
    if (topic == NULL) return NULL;
    klamm_error_t* error = NULL;
    if (klamm_share_consumer_acknowledge((klamm_share_consumer_t*)consumer, topic, record->partition, record->offset,
                                         type, &error) != KLAMM_OK)
      return raise_error(error);
  }
  return Py_NewRef(Py_None);
}

/* Copies the fields, whose references are borrowed. */
static PyObject* new_tracked(Record* fields) {
  Record* self = PyObject_GC_New(Record, tracked_type);
  if (self == NULL) return NULL;
  fields->ob_base = self->ob_base;
  *self = *fields;
  Py_INCREF(self->topic);
  Py_INCREF(self->key);
  Py_INCREF(self->value);
  Py_INCREF(self->headers);
  PyObject_GC_Track(self);
  return (PyObject*)self;
}

static PyObject* record_new(PyTypeObject* Py_UNUSED(type), PyObject* arguments, PyObject* keywords) {
  static char* names[] = {"topic",        "partition",      "offset",         "key", "value", "headers", "timestamp",
                          "leader_epoch", "timestamp_type", "delivery_count", NULL};
  Record fields = {.key = Py_None, .value = Py_None, .timestamp = -1, .leader_epoch = -1};
  PyObject *headers = NULL, *epoch = Py_None, *deliveries = Py_None;
  int timestamp_type = KLAMM_CREATE_TIME;
  if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "UiL|OOOLOiO:ConsumerRecord", names, &fields.topic,
                                   &fields.partition, &fields.offset, &fields.key, &fields.value, &headers,
                                   &fields.timestamp, &epoch, &timestamp_type, &deliveries))
    return NULL;
  if (timestamp_type < KLAMM_NO_TIMESTAMP_TYPE || timestamp_type > KLAMM_LOG_APPEND_TIME)
    return PyErr_Format(PyExc_ValueError, "timestamp_type must be a TimestampType");
  fields.timestamp_type = (signed char)timestamp_type;
  if (epoch != Py_None && !PyArg_Parse(epoch, "i", &fields.leader_epoch)) return NULL;
  if (deliveries != Py_None && !PyArg_Parse(deliveries, "h", &fields.delivery_count)) return NULL;
  fields.headers = headers != NULL ? PySequence_Tuple(headers) : PyTuple_New(0);
  if (fields.headers == NULL) return NULL;
  PyObject* self = new_tracked(&fields);
  Py_DECREF(fields.headers);
  return self;
}

static PyObject* record_with(Record* self, PyObject* const* arguments, Py_ssize_t count) {
  if (count != 2) return PyErr_Format(PyExc_TypeError, "_with() takes a key and a value");
  Record fields = *self;
  fields.key = arguments[0];
  fields.value = arguments[1];
  fields.headers = (PyObject*)self;
  return new_tracked(&fields);
}

static void record_free(Record* self) {
  Py_DECREF(self->topic);
  Py_XDECREF(self->value);
  free_object(self);
}

static int tracked_traverse(Record* self, visitproc visit, void* arg) {
  Py_VISIT(self->key);
  Py_VISIT(self->value);
  Py_VISIT(self->headers);
  return 0;
}

static void tracked_free(Record* self) {
  PyObject_GC_UnTrack(self);
  Py_DECREF(self->topic);
  Py_DECREF(self->key);
  Py_DECREF(self->value);
  Py_DECREF(self->headers);
  free_any_object(self);
}

static PyObject* record_key(Record* self, void* Py_UNUSED(closure)) {
  if (self->key != NULL) return Py_NewRef(self->key);
  return bytes_or_none(self->key_size >= 0 ? self->bytes + self->headers_size : NULL, (size_t)self->key_size);
}

static PyObject* record_headers(Record* self, void* Py_UNUSED(closure)) {
  while (self->headers != NULL && !PyTuple_CheckExact(self->headers)) self = (Record*)self->headers;
  if (self->header_count == 0) return self->headers != NULL ? PySequence_List(self->headers) : PyList_New(0);
  const klamm_consumer_record_t row = {.struct_size = sizeof row,
                                       .headers = self->bytes,
                                       .headers_size = (size_t)self->headers_size,
                                       .header_count = (size_t)self->header_count};
  klamm_header_t* headers = PyMem_New(klamm_header_t, row.header_count);
  if (headers == NULL) return PyErr_NoMemory();
  const size_t count = klamm_record_headers(&row, headers, row.header_count);
  PyObject* list = PyList_New(0);
  for (const klamm_header_t* at = headers; at < headers + count && list != NULL; at++) {
    PyObject* pair = Py_BuildValue("NN", PyUnicode_DecodeUTF8(at->key, (Py_ssize_t)at->key_size, "replace"),
                                   bytes_or_none(at->value, at->value_size));
    if (pair == NULL || PyList_Append(list, pair) < 0) Py_CLEAR(list);
    Py_XDECREF(pair);
  }
  PyMem_Free(headers);
  return list;
}

static PyObject* record_epoch(Record* self, void* Py_UNUSED(closure)) {
  return self->leader_epoch >= 0 ? PyLong_FromLong(self->leader_epoch) : Py_NewRef(Py_None);
}

static PyObject* record_timestamp_type(Record* self, void* Py_UNUSED(closure)) {
  PyObject* types = PyImport_ImportModule("klamm._types");
  PyObject* member = types != NULL ? PyObject_CallMethod(types, "TimestampType", "i", self->timestamp_type) : NULL;
  Py_XDECREF(types);
  return member;
}

static PyObject* record_deliveries(Record* self, void* Py_UNUSED(closure)) {
  return self->delivery_count > 0 ? PyLong_FromLong(self->delivery_count) : Py_NewRef(Py_None);
}

static PyObject* record_reduce(Record* self, PyObject* Py_UNUSED(argument)) {
  return Py_BuildValue("O(OiLNONLNiN)", record_type, self->topic, self->partition, self->offset, record_key(self, NULL),
                       self->value, record_headers(self, NULL), self->timestamp, record_epoch(self, NULL),
                       self->timestamp_type, record_deliveries(self, NULL));
}

static PyObject* record_compare(PyObject* self, PyObject* other, int operation) {
  return compare_fields(record_type, self, other, operation);
}

static Py_hash_t record_hash(Record* self) { return hash_position(self->topic, self->partition, self->offset); }

static PyObject* refuse_subclass(PyObject* Py_UNUSED(type), PyObject* Py_UNUSED(argument)) {
  return PyErr_Format(PyExc_TypeError, "klamm.ConsumerRecord cannot have subclasses");
}

static PyObject* record_repr(Record* self) {
  PyObject* key = record_key(self, NULL);
  if (key == NULL) return NULL;
  PyObject* text = PyUnicode_FromFormat("ConsumerRecord(topic=%R, partition=%d, offset=%lld, key=%.200R, value=%.200R)",
                                        self->topic, self->partition, self->offset, key, self->value);
  Py_DECREF(key);
  return text;
}

bool add_record(PyObject* module) {
  static PyMemberDef members[] = {
      {"topic", Py_T_OBJECT_EX, offsetof(Record, topic), Py_READONLY, NULL},
      {"partition", Py_T_INT, offsetof(Record, partition), Py_READONLY, NULL},
      {"offset", Py_T_LONGLONG, offsetof(Record, offset), Py_READONLY, NULL},
      {"value", Py_T_OBJECT_EX, offsetof(Record, value), Py_READONLY, "None for a tombstone."},
      {"timestamp", Py_T_LONGLONG, offsetof(Record, timestamp), Py_READONLY, "Milliseconds since the Unix epoch."},
      {0}};
  static PyGetSetDef properties[] = {
      {"key", (getter)record_key, NULL, "None for no key.", NULL},
      {"headers", (getter)record_headers, NULL, "A new list of (str, bytes or None) pairs. Names may repeat.", NULL},
      {"timestamp_type", (getter)record_timestamp_type, NULL, "Whether the producer or the broker set the timestamp.",
       NULL},
      {"leader_epoch", (getter)record_epoch, NULL, "None if it is unknown.", NULL},
      {"delivery_count", (getter)record_deliveries, NULL, "In a share group, 1 for the first delivery. Otherwise None.",
       NULL},
      {0}};
  static PyMethodDef methods[] = {{"__reduce__", METHOD(record_reduce), METH_NOARGS, NULL},
                                  {"_with", METHOD(record_with), METH_FASTCALL, NULL},
                                  {"__class_getitem__", Py_GenericAlias, METH_O | METH_CLASS, NULL},
                                  {"__init_subclass__", refuse_subclass, METH_NOARGS | METH_CLASS, NULL},
                                  {0}};
  static PyType_Slot slots[] = {
      {Py_tp_doc,
       "A consumed record, like Java's ConsumerRecord. It is immutable, and can be compared and pickled.\n\n"
       "The key and the value are bytes, unless the consumer has deserializers."},
      {Py_tp_new, record_new},
      {Py_tp_dealloc, record_free},
      {Py_tp_richcompare, record_compare},
      {Py_tp_hash, record_hash},
      {Py_tp_repr, record_repr},
      {Py_tp_members, members},
      {Py_tp_getset, properties},
      {Py_tp_methods, methods},
      {0}};
  static PyType_Spec spec = {.name = "klamm.ConsumerRecord",
                             .basicsize = sizeof(Record),
                             .flags = FINAL_TYPE | Py_TPFLAGS_BASETYPE,
                             .slots = slots};
  static PyType_Slot tracked_slots[] = {{Py_tp_dealloc, tracked_free}, {Py_tp_traverse, tracked_traverse}, {0}};
  static PyType_Spec tracked = {.name = "klamm.ConsumerRecord",
                                .basicsize = sizeof(Record),
                                .flags = FINAL_TYPE | Py_TPFLAGS_HAVE_GC,
                                .slots = tracked_slots};
  static PyMethodDef functions[] = {
      {"records_at", records_at, METH_O, NULL}, {"acknowledge", acknowledge, METH_VARARGS, NULL}, {0}};
  record_type = add_type(module, &spec);
  if (record_type == NULL) return false;
  tracked_type = (PyTypeObject*)PyType_FromSpecWithBases(&tracked, (PyObject*)record_type);
  if (tracked_type == NULL) return false;
  return PyModule_AddFunctions(module, functions) == 0;
}
