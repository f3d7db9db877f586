#include "metadata.h"

typedef struct {
  PyObject ob_base;
  PyObject* topic;
  long long offset, timestamp;
  int partition;
} Metadata;

static PyTypeObject* metadata_type;

PyObject* new_metadata(PyObject* topic, int partition, long long offset, long long timestamp) {
  Metadata* self = PyObject_New(Metadata, metadata_type);
  if (self == NULL) return NULL;
  self->topic = Py_NewRef(topic);
  self->offset = offset;
  self->timestamp = timestamp;
  self->partition = partition;
  return (PyObject*)self;
}

static PyObject* metadata_new(PyTypeObject* Py_UNUSED(type), PyObject* arguments, PyObject* keywords) {
  static char* names[] = {"topic", "partition", "offset", "timestamp", NULL};
  Metadata given = {.timestamp = -1};
  if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "UiL|L:RecordMetadata", names, &given.topic, &given.partition,
                                   &given.offset, &given.timestamp))
    return NULL;
  return new_metadata(given.topic, given.partition, given.offset, given.timestamp);
}

static void metadata_free(Metadata* self) {
  Py_DECREF(self->topic);
  free_object(self);
}

static PyObject* metadata_reduce(Metadata* self, PyObject* Py_UNUSED(argument)) {
  return Py_BuildValue("O(OiLL)", metadata_type, self->topic, self->partition, self->offset, self->timestamp);
}

static PyObject* metadata_compare(PyObject* self, PyObject* other, int operation) {
  return compare_fields(metadata_type, self, other, operation);
}

static Py_hash_t metadata_hash(Metadata* self) { return hash_position(self->topic, self->partition, self->offset); }

static PyObject* metadata_repr(Metadata* self) {
  return PyUnicode_FromFormat("RecordMetadata(topic=%R, partition=%d, offset=%lld, timestamp=%lld)", self->topic,
                              self->partition, self->offset, self->timestamp);
}

bool add_metadata(PyObject* module) {
  static PyMemberDef members[] = {
      {"topic", Py_T_OBJECT_EX, offsetof(Metadata, topic), Py_READONLY, NULL},
      {"partition", Py_T_INT, offsetof(Metadata, partition), Py_READONLY, "-1 if the record failed before it had one."},
      {"offset", Py_T_LONGLONG, offsetof(Metadata, offset), Py_READONLY, "-1 with acks=0, or if it is unknown."},
      {"timestamp", Py_T_LONGLONG, offsetof(Metadata, timestamp), Py_READONLY, "Milliseconds since the Unix epoch."},
      {0}};
  static PyMethodDef methods[] = {{"__reduce__", METHOD(metadata_reduce), METH_NOARGS, NULL}, {0}};
  static PyType_Slot slots[] = {
      {Py_tp_doc, "Where a record was stored, like Java's RecordMetadata. It can be compared and pickled."},
      {Py_tp_new, metadata_new},
      {Py_tp_dealloc, metadata_free},
      {Py_tp_richcompare, metadata_compare},
      {Py_tp_hash, metadata_hash},
      {Py_tp_repr, metadata_repr},
      {Py_tp_members, members},
      {Py_tp_methods, methods},
      {0}};
  static PyType_Spec spec = {
      .name = "klamm.RecordMetadata", .basicsize = sizeof(Metadata), .flags = FINAL_TYPE, .slots = slots};
  metadata_type = add_type(module, &spec);
  return metadata_type != NULL;
}
