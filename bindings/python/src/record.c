/* klamm.Record. It owns copies of its bytes, so a record that the application keeps does not pin a fetch response. */
#include "native.h"

typedef struct {
  PyObject ob_base;
  PyObject *topic, *key, *value;
  PyObject* headers; /* NULL for none, the encoded bytes of header_count headers, or a tuple */
  long long offset, timestamp;
  int partition, leader_epoch, header_count;
  char is_log_append_time;
} Record;

static PyTypeObject* record_type;

static PyObject* bytes_or_none(const void* data, size_t size) {
  return data != NULL ? PyBytes_FromStringAndSize(data, (Py_ssize_t)size) : Py_NewRef(Py_None);
}

PyObject* new_record(const klamm_consumer_record_t* row, PyObject* topic) {
  Record* self = PyObject_New(Record, record_type);
  if (self == NULL) return NULL;
  self->topic = Py_NewRef(topic);
  self->key = bytes_or_none(row->key, row->key_size);
  self->value = bytes_or_none(row->value, row->value_size);
  self->headers = row->header_count > 0 ? bytes_or_none(row->headers, row->headers_size) : NULL;
  self->offset = row->offset;
  self->timestamp = row->timestamp;
  self->partition = row->partition;
  self->leader_epoch = row->leader_epoch;
  self->header_count = (int)row->header_count;
  self->is_log_append_time = row->timestamp_type == KLAMM_LOG_APPEND_TIME;
  if (self->key == NULL || self->value == NULL || (row->header_count > 0 && self->headers == NULL)) Py_CLEAR(self);
  return (PyObject*)self;
}

static PyObject* record_new(PyTypeObject* Py_UNUSED(type), PyObject* arguments, PyObject* keywords) {
  static char* names[] = {"topic",        "partition",          "offset", "key", "value", "headers", "timestamp",
                          "leader_epoch", "is_log_append_time", NULL};
  klamm_consumer_record_t row = {0};
  PyObject *topic, *headers = NULL, *epoch = Py_None;
  long long offset, timestamp = -1;
  if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "UiL|z#z#OLOp:Record", names, &topic, &row.partition, &offset,
                                   &row.key, &row.key_size, &row.value, &row.value_size, &headers, &timestamp, &epoch,
                                   &row.timestamp_type))
    return NULL;
  row.offset = offset;
  row.timestamp = timestamp;
  row.leader_epoch = -1;
  if (epoch != Py_None && !PyArg_Parse(epoch, "i", &row.leader_epoch)) return NULL;
  Record* self = (Record*)new_record(&row, topic);
  if (self != NULL && headers != NULL && (self->headers = PySequence_Tuple(headers)) == NULL) Py_CLEAR(self);
  return (PyObject*)self;
}

static void record_free(Record* self) {
  Py_DECREF(self->topic);
  Py_XDECREF(self->key);
  Py_XDECREF(self->value);
  Py_XDECREF(self->headers);
  free_object(self);
}

static PyObject* record_headers(Record* self, void* Py_UNUSED(closure)) {
  if (self->header_count == 0) return self->headers != NULL ? PySequence_List(self->headers) : PyList_New(0);
  const klamm_consumer_record_t row = {.struct_size = sizeof row,
                                       .headers = PyBytes_AsString(self->headers),
                                       .headers_size = (size_t)PyBytes_Size(self->headers),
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

static PyObject* record_reduce(Record* self, PyObject* Py_UNUSED(argument)) {
  return Py_BuildValue("O(OiLOONLNi)", record_type, self->topic, self->partition, self->offset, self->key, self->value,
                       record_headers(self, NULL), self->timestamp, record_epoch(self, NULL), self->is_log_append_time);
}

static PyObject* record_repr(Record* self) {
  return PyUnicode_FromFormat("Record(topic=%R, partition=%d, offset=%lld, key=%.200R, value=%.200R)", self->topic,
                              self->partition, self->offset, self->key, self->value);
}

bool add_record(PyObject* module) {
  static PyMemberDef members[] = {
      {"topic", T_OBJECT_EX, offsetof(Record, topic), READONLY, NULL},
      {"partition", T_INT, offsetof(Record, partition), READONLY, NULL},
      {"offset", T_LONGLONG, offsetof(Record, offset), READONLY, NULL},
      {"key", T_OBJECT_EX, offsetof(Record, key), READONLY, "bytes, or None for no key."},
      {"value", T_OBJECT_EX, offsetof(Record, value), READONLY, "bytes, or None for a tombstone."},
      {"timestamp", T_LONGLONG, offsetof(Record, timestamp), READONLY, "Milliseconds since the Unix epoch."},
      {"is_log_append_time", T_BOOL, offsetof(Record, is_log_append_time), READONLY,
       "Whether the broker set the timestamp."},
      {0}};
  static PyGetSetDef properties[] = {
      {"headers", (getter)record_headers, NULL, "A new list of (str, bytes or None) pairs. Names may repeat.", NULL},
      {"leader_epoch", (getter)record_epoch, NULL, "None if it is unknown.", NULL},
      {0}};
  static PyMethodDef methods[] = {{"__reduce__", METHOD(record_reduce), METH_NOARGS, NULL}, {0}};
  static PyType_Slot slots[] = {{Py_tp_doc, "A consumed record. It is immutable, and can be pickled."},
                                {Py_tp_new, record_new},
                                {Py_tp_dealloc, record_free},
                                {Py_tp_repr, record_repr},
                                {Py_tp_members, members},
                                {Py_tp_getset, properties},
                                {Py_tp_methods, methods},
                                {0}};
  static PyType_Spec spec = {"klamm.Record", sizeof(Record), 0, FINAL_TYPE, slots};
  return (record_type = add_type(module, &spec)) != NULL;
}
