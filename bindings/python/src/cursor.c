#include "cursor.h"

#include "failure.h"
#include "mailbox.h"
#include "partitions.h"
#include "record.h"
#include "system.h"

typedef struct {
  PyObject ob_base;
  PyObject *taken, *unfinished; /* tuples of records with bytes */
  Mailbox* mailbox;
  klamm_consumer_t* consumer;
  klamm_records_t* records; /* reused by each take */
  PyObject* topic;          /* of the last record */
  unsigned forks;
  char is_ready, is_interrupted;
} Cursor;

typedef struct {
  PyObject ob_base;
  Cursor* cursor;
  PyObject *decode, *wait;
} Iterator;

static PyTypeObject* iterator_type;
static PyObject* no_records;

static void replace(PyObject** field, PyObject* reference) {
  PyObject* old = *field;
  *field = reference;
  Py_XDECREF(old);
}

static PyObject* cursor_new(PyTypeObject* type, PyObject* arguments, PyObject* Py_UNUSED(keywords)) {
  unsigned long consumer;
  PyObject* mailbox;
  if (!PyArg_ParseTuple(arguments, "kO!", &consumer, mailbox_type, &mailbox)) return NULL;
  Cursor* self = (Cursor*)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->taken = Py_NewRef(no_records);
  self->unfinished = Py_NewRef(no_records);
  self->mailbox = (Mailbox*)Py_NewRef(mailbox);
  self->consumer = (klamm_consumer_t*)consumer;
  self->forks = forks;
  return (PyObject*)self;
}

static PyObject* cursor_detach(Cursor* self, PyObject* Py_UNUSED(argument)) {
  if (self->forks == forks) klamm_records_free(self->records);
  self->records = NULL;
  self->consumer = NULL;
  return Py_NewRef(Py_None);
}

static void cursor_free(Cursor* self) {
  Py_DECREF(cursor_detach(self, NULL));
  Py_XDECREF(self->taken);
  Py_XDECREF(self->unfinished);
  Py_XDECREF(self->topic);
  Py_DECREF((PyObject*)self->mailbox);
  free_object(self);
}

/* Seeks back to the records, because there was no memory for them. */
static void put_back(klamm_consumer_t* consumer, klamm_records_t* records) {
  klamm_consumer_record_t row = {.struct_size = sizeof row}, previous = {0};
  klamm_records_rewind(records);
  size_t count;
  while (klamm_records_read(records, &row, 1, &count, NULL) == KLAMM_OK && count > 0) {
    if (row.topic != previous.topic || row.partition != previous.partition)
      klamm_consumer_seek(consumer, row.topic, row.partition, row.offset, NULL);
    previous = row;
  }
}

/* Stores the records before it returns to Python, where Ctrl-C could discard a return value. It keeps the GIL for a
 * single record, because getting it back from a busy thread takes 5 ms. */
static bool take(Cursor* self, size_t limit) {
  klamm_consumer_t* consumer = self->consumer;
  if (consumer == NULL) return true;
  klamm_records_t* records = self->records;
  self->records = NULL; /* another thread may run meanwhile */
  klamm_error_t* error = NULL;
  PyThreadState* thread = limit > 1 ? PyEval_SaveThread() : NULL;
  const int32_t code = klamm_consumer_take(consumer, limit, &records, &error);
  if (thread != NULL) PyEval_RestoreThread(thread);
  PyObject* taken = code == KLAMM_OK ? new_records(records, &self->topic) : raise_error(error);
  if (taken != NULL) replace(&self->taken, taken);
  if (taken == NULL && code == KLAMM_OK) put_back(self->consumer, records);
  if (self->records != NULL) klamm_records_free(self->records);
  self->records = records;
  return taken != NULL;
}

static PyObject* cursor_take(Cursor* self, PyObject* number) {
  const size_t limit = PyLong_AsSize_t(number);
  if (PyErr_Occurred()) return NULL;
  if (!take(self, limit)) return NULL;
  return Py_NewRef(self->taken);
}

static PyObject* cursor_next_offsets(Cursor* self, PyObject* Py_UNUSED(argument)) {
  if (self->records == NULL) return PyList_New(0);
  klamm_partitions_t* offsets = NULL;
  klamm_error_t* error = NULL;
  if (klamm_records_next_offsets(self->records, &offsets, &error) != KLAMM_OK) return raise_error(error);
  PyObject* rows = rows_of(offsets);
  klamm_partitions_free(offsets);
  return rows;
}

static PyObject* cursor_iterate(Cursor* self, PyObject* arguments) {
  PyObject *decode, *wait;
  if (!PyArg_ParseTuple(arguments, "OO", &decode, &wait)) return NULL;
  Iterator* iterator = (Iterator*)PyType_GenericAlloc(iterator_type, 0);
  if (iterator == NULL) return NULL;
  iterator->cursor = (Cursor*)Py_NewRef((PyObject*)self);
  iterator->decode = Py_NewRef(decode);
  iterator->wait = Py_NewRef(wait);
  return (PyObject*)iterator;
}

static bool has_taken(const Cursor* self) { return Py_SIZE(self->taken) > 0; }

static bool may_step(const Cursor* self) {
  return self->is_ready && !self->is_interrupted && self->forks == forks && !has_taken(self) &&
         !mailbox_has_mail(self->mailbox);
}

static PyObject* hand_out(Cursor* self, PyObject* record) {
  if (record == NULL) return NULL;
  Py_INCREF(record);
  replace(&self->unfinished, self->taken);
  self->taken = Py_NewRef(no_records);
  return record;
}

/* Hands out the record in the list that `function` returns, unless a signal handler has put it back meanwhile. */
static PyObject* hand_out_result(Cursor* self, PyObject* function, bool* is_empty) {
  PyObject* list = PyObject_CallNoArgs(function);
  if (list == NULL) return NULL;
  *is_empty = PyList_Size(list) <= 0;
  PyObject* record = !*is_empty && has_taken(self) ? hand_out(self, PyList_GetItem(list, 0)) : NULL;
  Py_DECREF(list);
  return record;
}

static PyObject* iterator_next(Iterator* self) {
  Cursor* cursor = self->cursor;
  PyObject* record = NULL;
  bool is_empty;
  if (may_step(cursor)) {
    replace(&cursor->unfinished, Py_NewRef(no_records));
    if (!take(cursor, 1)) return NULL;
    if (has_taken(cursor))
      record = self->decode == Py_None ? hand_out(cursor, PyTuple_GetItem(cursor->taken, 0))
                                       : hand_out_result(cursor, self->decode, &is_empty);
  }
  is_empty = self->wait == Py_None;
  while (record == NULL && !is_empty && !PyErr_Occurred()) record = hand_out_result(cursor, self->wait, &is_empty);
  return record;
}

static int iterator_traverse(Iterator* self, visitproc visit, void* arg) {
  Py_VISIT(self->wait);
  return 0;
}

static void iterator_free(Iterator* self) {
  PyObject_GC_UnTrack(self);
  Py_DECREF(self->decode);
  Py_DECREF(self->wait);
  Py_DECREF((PyObject*)self->cursor);
  free_any_object(self);
}

bool add_cursor(PyObject* module) {
  static PyMemberDef members[] = {{"taken", Py_T_OBJECT_EX, offsetof(Cursor, taken), 0, NULL},
                                  {"unfinished", Py_T_OBJECT_EX, offsetof(Cursor, unfinished), 0, NULL},
                                  {"is_ready", Py_T_BOOL, offsetof(Cursor, is_ready), 0, NULL},
                                  {"is_interrupted", Py_T_BOOL, offsetof(Cursor, is_interrupted), 0, NULL},
                                  {0}};
  static PyMethodDef methods[] = {{"take", METHOD(cursor_take), METH_O, NULL},
                                  {"next_offsets", METHOD(cursor_next_offsets), METH_NOARGS, NULL},
                                  {"iterate", METHOD(cursor_iterate), METH_VARARGS, NULL},
                                  {"detach", METHOD(cursor_detach), METH_NOARGS, NULL},
                                  {0}};
  static PyType_Slot slots[] = {
      {Py_tp_new, cursor_new}, {Py_tp_dealloc, cursor_free}, {Py_tp_members, members}, {Py_tp_methods, methods}, {0}};
  static PyType_Spec cursor = {
      .name = "klamm._native.Cursor", .basicsize = sizeof(Cursor), .flags = FINAL_TYPE, .slots = slots};
  static PyType_Slot iterator_slots[] = {{Py_tp_dealloc, iterator_free},
                                         {Py_tp_traverse, iterator_traverse},
                                         {Py_tp_iter, PyObject_SelfIter},
                                         {Py_tp_iternext, iterator_next},
                                         {0}};
  static PyType_Spec iterator = {.name = "klamm._native._Iterator",
                                 .basicsize = sizeof(Iterator),
                                 .flags = INTERNAL_TYPE | Py_TPFLAGS_HAVE_GC,
                                 .slots = iterator_slots};
  no_records = PyTuple_New(0);
  if (no_records == NULL) return false;
  if (add_type(module, &cursor) == NULL) return false;
  iterator_type = add_type(module, &iterator);
  return iterator_type != NULL;
}
