#include "sender.h"

#include "mailbox.h"

enum { TOPIC, VALUE, KEY, HEADERS, PARTITION, TIMESTAMP, RECEIVER, ARGUMENTS };
static const char* const names[ARGUMENTS] = {"topic",     "value",     "key",        "headers",
                                             "partition", "timestamp", "on_delivery"};
static PyObject* interned[ARGUMENTS];

/* A record, and the temporary objects into which it points. */
typedef struct {
  klamm_producer_record_t record;
  PyObject* temporaries; /* a list, or NULL */
} OutgoingRecord;

/* Headers with an observer of their record's result. Tracing passes them through every form of send(). */
typedef struct {
  PyObject ob_base;
  PyObject *headers, *observer;
  char is_queued;
} ObservedHeaders;
static PyTypeObject* observed_headers_type;

static bool wrong_type(const char* name, const char* expected, PyObject* given) {
  PyErr_Format(PyExc_TypeError, "%s must be %s, not %T", name, expected, given);
  return false;
}

/* Takes over a new reference, which may be NULL. Returns a borrowed one. */
static PyObject* keep(OutgoingRecord* out, PyObject* object) {
  if (object == NULL) return NULL;
  if (out->temporaries == NULL) out->temporaries = PyList_New(0);
  const bool ok = out->temporaries != NULL && PyList_Append(out->temporaries, object) == 0;
  Py_DECREF(object);
  return ok ? object : NULL;
}

static bool read_text(const char* name, PyObject* given, const char** text, size_t* size) {
  if (!PyUnicode_CheckExact(given) && !PyUnicode_Check(given)) return wrong_type(name, "str", given);
  *text = PyUnicode_AsUTF8AndSize(given, (Py_ssize_t*)size);
  return *text != NULL;
}

static bool read_bytes(OutgoingRecord* out, const char* name, PyObject* given, const void** data, size_t* size) {
  if (given == Py_None) return true;
  if (!PyBytes_CheckExact(given)) {
    if (PyUnicode_Check(given)) {
      *data = PyUnicode_AsUTF8AndSize(given, (Py_ssize_t*)size);
      return *data != NULL;
    }
    /* Other buffers, such as NumPy's integers, would become bytes that nobody expects. */
    if (!PyBytes_Check(given) && !PyByteArray_Check(given) && !PyMemoryView_Check(given))
      return wrong_type(name, "bytes, str or None", given);
    given = keep(out, PyBytes_FromObject(given));
    if (given == NULL) return false;
  }
  *data = PyBytes_AsString(given);
  *size = (size_t)Py_SIZE(given);
  return true;
}

static bool read_number(const char* name, PyObject* given, long long largest, int32_t* is_set, int64_t* number) {
  if (given == Py_None) return true;
  if (PyBool_Check(given) || !PyIndex_Check(given)) return wrong_type(name, "int or None", given);
  int overflow;
  *is_set = 1;
  *number = PyLong_AsLongLongAndOverflow(given, &overflow);
  if (*number >= 0 && *number <= largest) return true;
  if (!PyErr_Occurred()) PyErr_Format(PyExc_ValueError, "%s must be between 0 and %lld", name, largest);
  return false;
}

/* Copies the pairs into tuples, which no other code can change. An iterator would be empty in a second attempt. */
static bool read_headers(OutgoingRecord* out, PyObject* given) {
  if (given == Py_None) return true;
  if (!PyList_Check(given) && !PyTuple_Check(given)) {
    if (!PyDict_Check(given) && !PyObject_HasAttrString(given, "items"))
      return wrong_type("headers", "a mapping or a list of pairs", given);
    given = keep(out, PyMapping_Items(given));
    if (given == NULL) return false;
  }
  PyObject* pairs = keep(out, PySequence_Tuple(given));
  if (pairs == NULL) return false;
  out->record.header_count = (size_t)PyTuple_Size(pairs);
  klamm_header_t* headers = PyMem_Calloc(out->record.header_count, sizeof *headers);
  if (headers == NULL) {
    PyErr_NoMemory();
    return false;
  }
  out->record.headers = headers;
  for (Py_ssize_t i = 0; i < PyTuple_Size(pairs); i++) {
    klamm_header_t* header = &headers[i];
    PyObject* pair = PyTuple_GetItem(pairs, i);
    if (PyList_Check(pair)) {
      pair = keep(out, PyList_AsTuple(pair));
      if (pair == NULL) return false;
    }
    if (!PyTuple_Check(pair) || PyTuple_Size(pair) != 2)
      return wrong_type("each of headers", "a (name, value) pair", pair);
    if (!read_text("a name in headers", PyTuple_GetItem(pair, 0), &header->key, &header->key_size) ||
        !read_bytes(out, "a value in headers", PyTuple_GetItem(pair, 1), &header->value, &header->value_size))
      return false;
  }
  return true;
}

static bool read_record(OutgoingRecord* out, PyObject* const* given, PyObject* headers) {
  klamm_producer_record_t* record = &out->record;
  size_t size;
  int64_t partition = 0;
  if (!read_text("topic", given[TOPIC], &record->topic, &size)) return false;
  if (strlen(record->topic) != size) {
    PyErr_SetString(PyExc_ValueError, "topic must not contain NUL");
    return false;
  }
  if (!read_number("partition", given[PARTITION], INT32_MAX, &record->has_partition, &partition)) return false;
  record->partition = (int32_t)partition;
  return read_bytes(out, "value", given[VALUE], &record->value, &record->value_size) &&
         read_bytes(out, "key", given[KEY], &record->key, &record->key_size) && read_headers(out, headers) &&
         read_number("timestamp", given[TIMESTAMP], INT64_MAX, &record->has_timestamp, &record->timestamp);
}

/* Returns 1 if the record was accepted, 0 if it has to wait, and -1 on error. A NULL sender means the caller. */
static int send_through(PyObject* mailbox, PyObject* sender, PyObject* const* given) {
  if (mailbox == NULL || Py_TYPE(mailbox) != mailbox_type) return 0;
  Py_INCREF(mailbox); /* a callback may replace it */
  OutgoingRecord out = {.record.struct_size = sizeof out.record};
  ObservedHeaders* observed =
      Py_TYPE(given[HEADERS]) == observed_headers_type ? (ObservedHeaders*)given[HEADERS] : NULL;
  PyObject* headers = observed != NULL ? observed->headers : given[HEADERS];
  PyObject* observer = observed != NULL ? observed->observer : NULL;
  sender = sender != NULL ? Py_NewRef(sender) : mailbox_current_sender((Mailbox*)mailbox);
  int result = -1;
  if (sender != NULL && read_record(&out, given, headers)) result = mailbox_prepare_send((Mailbox*)mailbox);
  if (result > 0) result = mailbox_send((Mailbox*)mailbox, &out.record, sender, given[RECEIVER], observer);
  if (observed != NULL) observed->is_queued = result > 0;
  if (out.record.headers != NULL) PyMem_Free((void*)out.record.headers);
  Py_XDECREF(out.temporaries);
  Py_XDECREF(sender);
  Py_DECREF(mailbox);
  return result;
}

static PyObject* try_send(PyObject* Py_UNUSED(module), PyObject* const* given, Py_ssize_t count) {
  if (count != 2 + ARGUMENTS) return PyErr_Format(PyExc_TypeError, "try_send() takes %d arguments", 2 + ARGUMENTS);
  /* A queued record must not keep its task, whose result may be large. */
  const bool is_task = given[1] != Py_None && !PyLong_CheckExact(given[1]);
  PyObject* sender = is_task ? PyWeakref_NewRef(given[1], NULL) : Py_NewRef(given[1]);
  if (sender == NULL) return NULL;
  const int result = send_through(given[0], sender, given + 2);
  Py_DECREF(sender);
  return result < 0 ? NULL : PyBool_FromLong(result);
}

/* The base class of klamm.Producer. A send() in Python would cost half as much again. */
typedef struct {
  PyObject ob_base;
  PyObject* mailbox;
} Sender;

static int index_of(PyObject* keyword) {
  for (int i = 0; i < ARGUMENTS; i++) {
    if (keyword == interned[i]) return i;
  }
  for (int i = 0; i < ARGUMENTS; i++) {
    if (PyUnicode_CompareWithASCIIString(keyword, names[i]) == 0) return i;
  }
  return -1;
}

static PyObject* sender_send(Sender* self, PyObject* const* arguments, Py_ssize_t count, PyObject* keywords) {
  PyObject* given[ARGUMENTS] = {
      [KEY] = Py_None, [HEADERS] = Py_None, [PARTITION] = Py_None, [TIMESTAMP] = Py_None, [RECEIVER] = Py_None};
  if (count > KEY) return PyErr_Format(PyExc_TypeError, "send() takes only topic and value by position");
  for (Py_ssize_t i = 0; i < count; i++) given[i] = arguments[i];
  for (Py_ssize_t i = 0; keywords != NULL && i < Py_SIZE(keywords); i++) {
    PyObject* keyword = PyTuple_GetItem(keywords, i);
    const int index = index_of(keyword);
    if (index < 0) return PyErr_Format(PyExc_TypeError, "send() got an unexpected keyword argument %R", keyword);
    if (index < count) return PyErr_Format(PyExc_TypeError, "send() got multiple values for argument %R", keyword);
    given[index] = arguments[count + i];
  }
  if (given[TOPIC] == NULL) return PyErr_Format(PyExc_TypeError, "send() is missing the argument 'topic'");
  if (given[VALUE] == NULL) return PyErr_Format(PyExc_TypeError, "send() is missing the argument 'value'");
  if (given[RECEIVER] != Py_None && !PyCallable_Check(given[RECEIVER])) {
    wrong_type("on_delivery", "callable or None", given[RECEIVER]);
    return NULL;
  }
  const int result = send_through(self->mailbox, NULL, given);
  if (result != 0) return result < 0 ? NULL : Py_NewRef(Py_None);
  return PyObject_CallMethod((PyObject*)self, "_send", "OOOOOOO", given[TOPIC], given[VALUE], given[KEY],
                             given[HEADERS], given[PARTITION], given[TIMESTAMP], given[RECEIVER]);
}

static void sender_free(Sender* self) {
  Py_XDECREF(self->mailbox);
  free_any_object(self);
}

static PyObject* observed_headers_new(PyTypeObject* type, PyObject* arguments, PyObject* Py_UNUSED(keywords)) {
  PyObject *headers, *observer;
  if (!PyArg_ParseTuple(arguments, "OO", &headers, &observer)) return NULL;
  ObservedHeaders* self = PyObject_New(ObservedHeaders, type);
  if (self == NULL) return NULL;
  self->headers = Py_NewRef(headers);
  self->observer = Py_NewRef(observer);
  self->is_queued = false;
  return (PyObject*)self;
}

static void observed_headers_free(ObservedHeaders* self) {
  Py_DECREF(self->headers);
  Py_DECREF(self->observer);
  free_object(self);
}

static bool add_observed_headers(PyObject* module) {
  static PyMemberDef members[] = {{"headers", Py_T_OBJECT_EX, offsetof(ObservedHeaders, headers), 0, NULL},
                                  {"is_queued", Py_T_BOOL, offsetof(ObservedHeaders, is_queued), Py_READONLY, NULL},
                                  {0}};
  static PyType_Slot slots[] = {
      {Py_tp_new, observed_headers_new}, {Py_tp_dealloc, observed_headers_free}, {Py_tp_members, members}, {0}};
  static PyType_Spec spec = {.name = "klamm._native.ObservedHeaders",
                             .basicsize = sizeof(ObservedHeaders),
                             .flags = FINAL_TYPE,
                             .slots = slots};
  observed_headers_type = add_type(module, &spec);
  return observed_headers_type != NULL;
}

bool add_sender(PyObject* module) {
  static const char documentation[] =
      "send($self, /, topic, value, *, key=None, headers=None, partition=None, timestamp=None, "
      "on_delivery=None)\n--\n\n"
      "Queues a record, like Java's send(). Waits up to max.block.ms for metadata, schemas and buffer space.\n\n"
      "timestamp: in milliseconds since the Unix epoch. The default is now.\n"
      "on_delivery: a later send(), poll(), flush() or close() calls it with (metadata, error). Without it, a failure\n"
      "    is logged, and the next flush() or close() raises it.\n\n"
      "Raises KafkaTimeoutError after max.block.ms, and the exceptions of a serializer or the partitioner. The record\n"
      "is not queued then.";
  static PyMethodDef methods[] = {{"send", METHOD(sender_send), METH_FASTCALL | METH_KEYWORDS, documentation},
                                  {"__class_getitem__", Py_GenericAlias, METH_O | METH_CLASS, NULL},
                                  {0}};
  static PyMemberDef members[] = {{"_mailbox", Py_T_OBJECT_EX, offsetof(Sender, mailbox), 0, NULL}, {0}};
  static PyType_Slot slots[] = {{Py_tp_dealloc, sender_free}, {Py_tp_methods, methods}, {Py_tp_members, members}, {0}};
  static PyType_Spec spec = {.name = "klamm._native.Sender",
                             .basicsize = sizeof(Sender),
                             .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE,
                             .slots = slots};
  static PyMethodDef functions[] = {{"try_send", METHOD(try_send), METH_FASTCALL, NULL}, {0}};
  for (int i = 0; i < ARGUMENTS; i++) {
    interned[i] = PyUnicode_InternFromString(names[i]);
    if (interned[i] == NULL) return false;
  }
  return add_observed_headers(module) && add_type(module, &spec) != NULL &&
         PyModule_AddFunctions(module, functions) == 0;
}
