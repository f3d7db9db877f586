/* The records of a consumer's last poll, and how far the application has come:
 *
 *     records   | finished | in progress | not yet returned |
 *                          ^ current     ^ next
 */
#include "native.h"

typedef struct {
  PyObject ob_base;
  PyObject* records; /* a list */
  Py_ssize_t current, next;
  char is_interrupted;
} Cursor;

typedef struct {
  PyObject ob_base;
  Cursor* cursor;
  PyObject* refill;
  PyObject* last; /* the record that it returned last, or NULL */
  unsigned forks;
} Iterator;

/* An iterator over the list that a poll has returned. `marks` has an entry for each loop that is running or has failed.
 */
typedef struct {
  PyObject ob_base;
  PyObject* iterator;
  iternextfunc next;
  PyObject* marks; /* NULL once the loop has finished */
} Loop;

static PyTypeObject *iterator_type, *loop_type;

/* A `for` loop releases its iterator while the exception that ends it is still set. After `break`, none is. */
static bool is_unwinding(void) { return PyErr_Occurred() && !PyErr_ExceptionMatches(PyExc_StopIteration); }

static PyObject* cursor_new(PyTypeObject* type, PyObject* arguments, PyObject* keywords) {
  Cursor* self = (Cursor*)PyType_GenericNew(type, arguments, keywords);
  if (self != NULL && (self->records = PyList_New(0)) == NULL) Py_CLEAR(self);
  return (PyObject*)self;
}

static void cursor_free(Cursor* self) {
  Py_XDECREF(self->records);
  free_object(self);
}

static bool append_records(PyObject* list, klamm_records_t* records) {
  enum { CHUNK = 64 };
  klamm_consumer_record_t rows[CHUNK];
  rows[0].struct_size = sizeof *rows;
  const char* name = NULL;
  PyObject* topic = NULL;
  bool ok = true;
  for (size_t count; ok && klamm_records_read(records, rows, CHUNK, &count, NULL) == KLAMM_OK && count > 0;) {
    for (size_t i = 0; i < count && ok; i++) {
      if (rows[i].topic != name) {
        Py_XDECREF(topic);
        topic = text_of(name = rows[i].topic);
      }
      PyObject* record = topic != NULL ? new_record(&rows[i], topic) : NULL;
      ok = record != NULL && PyList_Append(list, record) == 0;
      Py_XDECREF(record);
    }
  }
  Py_XDECREF(topic);
  return ok;
}

/* Seeks back to the records that follow the first `kept`, because there was no memory for them. */
static void put_back(klamm_consumer_t* consumer, klamm_records_t* records, Py_ssize_t kept) {
  klamm_consumer_record_t row = {.struct_size = sizeof row}, previous = {0};
  klamm_records_rewind(records);
  for (size_t count; klamm_records_read(records, &row, 1, &count, NULL) == KLAMM_OK && count > 0;) {
    if (kept-- > 0 || (row.topic == previous.topic && row.partition == previous.partition)) continue;
    klamm_consumer_seek(consumer, row.topic, row.partition, row.offset, NULL);
    previous = row;
  }
}

/* Stores the records before it returns to Python, where Ctrl-C could discard a return value. */
static PyObject* cursor_poll(Cursor* self, PyObject* address) {
  klamm_consumer_t* consumer = PyLong_AsVoidPtr(address);
  if (PyErr_Occurred() || PyList_SetSlice(self->records, 0, self->next, NULL) < 0) return NULL;
  self->current = self->next = 0;
  klamm_records_t* records = NULL;
  klamm_error_t* error = NULL;
  PyThreadState* thread = PyEval_SaveThread();
  const int32_t code = klamm_consumer_poll(consumer, 0, &records, &error);
  PyEval_RestoreThread(thread);
  if (code != KLAMM_OK) return raise_error(error);
  const Py_ssize_t before = PyList_Size(self->records);
  const bool ok = append_records(self->records, records);
  if (!ok) put_back(consumer, records, PyList_Size(self->records) - before);
  klamm_records_free(records);
  return ok ? Py_NewRef(Py_None) : NULL;
}

static PyObject* cursor_iterate(Cursor* self, PyObject* refill) {
  Iterator* iterator = (Iterator*)PyType_GenericAlloc(iterator_type, 0);
  if (iterator == NULL) return NULL;
  iterator->cursor = (Cursor*)Py_NewRef((PyObject*)self);
  iterator->refill = Py_NewRef(refill);
  iterator->forks = forks;
  return (PyObject*)iterator;
}

static PyObject* iterator_next(Iterator* self) {
  Cursor* cursor = self->cursor;
  bool is_first = self->last == NULL && self->refill != Py_None; /* `refill` also checks what an earlier loop left */
  Py_CLEAR(self->last);
  cursor->current = cursor->next;
  while (is_first || cursor->is_interrupted || self->forks != forks || cursor->next >= PyList_Size(cursor->records)) {
    PyObject* result = self->refill != Py_None ? PyObject_CallNoArgs(self->refill) : NULL;
    const bool continues = result == Py_True;
    Py_XDECREF(result);
    if (!continues) return NULL;
    is_first = false;
  }
  self->last = Py_XNewRef(PyList_GetItem(cursor->records, cursor->next++));
  return Py_XNewRef(self->last);
}

/* Gives each loop its own iterator, because a variable may keep this one alive. */
static PyObject* iterator_iterate(Iterator* self) { return cursor_iterate(self->cursor, self->refill); }

static void iterator_free(Iterator* self) {
  Cursor* cursor = self->cursor;
  if (is_unwinding() && cursor->current < PyList_Size(cursor->records) &&
      PyList_GetItem(cursor->records, cursor->current) == self->last)
    cursor->next = cursor->current;
  Py_XDECREF(self->last);
  Py_DECREF(self->refill);
  Py_DECREF((PyObject*)cursor);
  free_object(self);
}

static PyObject* watch_loop(PyObject* Py_UNUSED(module), PyObject* arguments) {
  PyObject *iterator, *marks;
  if (!PyArg_ParseTuple(arguments, "O!O!", &PyListIter_Type, &iterator, &PyList_Type, &marks)) return NULL;
  Loop* self = PyList_Append(marks, Py_None) == 0 ? PyObject_New(Loop, loop_type) : NULL;
  if (self != NULL)
    *self =
        (Loop){self->ob_base, Py_NewRef(iterator), PyType_GetSlot(&PyListIter_Type, Py_tp_iternext), Py_NewRef(marks)};
  return (PyObject*)self;
}

static void loop_end(Loop* self) {
  if (self->marks != NULL && (!is_unwinding() || PyErr_ExceptionMatches(PyExc_GeneratorExit))) /* as from any() */
    PyList_SetSlice(self->marks, 0, 1, NULL);
  Py_CLEAR(self->marks);
}

static PyObject* loop_next(Loop* self) {
  PyObject* record = self->next(self->iterator);
  if (record == NULL) loop_end(self);
  return record;
}

static void loop_free(Loop* self) {
  loop_end(self);
  Py_DECREF(self->iterator);
  free_object(self);
}

bool add_cursor(PyObject* module) {
  static PyMemberDef members[] = {{"records", T_OBJECT_EX, offsetof(Cursor, records), READONLY, NULL},
                                  {"current", T_PYSSIZET, offsetof(Cursor, current), 0, NULL},
                                  {"next", T_PYSSIZET, offsetof(Cursor, next), 0, NULL},
                                  {"is_interrupted", T_BOOL, offsetof(Cursor, is_interrupted), 0, NULL},
                                  {0}};
  static PyMethodDef methods[] = {
      {"poll", METHOD(cursor_poll), METH_O, NULL}, {"iterate", METHOD(cursor_iterate), METH_O, NULL}, {0}};
  static PyType_Slot slots[] = {
      {Py_tp_new, cursor_new}, {Py_tp_dealloc, cursor_free}, {Py_tp_members, members}, {Py_tp_methods, methods}, {0}};
  static PyType_Spec cursor = {"klamm._native.Cursor", sizeof(Cursor), 0, FINAL_TYPE, slots};
  static PyType_Slot iterator_slots[] = {
      {Py_tp_dealloc, iterator_free}, {Py_tp_iter, iterator_iterate}, {Py_tp_iternext, iterator_next}, {0}};
  static PyType_Spec iterator = {"klamm._native._Iterator", sizeof(Iterator), 0, INTERNAL_TYPE, iterator_slots};
  static PyType_Slot loop_slots[] = {
      {Py_tp_dealloc, loop_free}, {Py_tp_iter, PyObject_SelfIter}, {Py_tp_iternext, loop_next}, {0}};
  static PyType_Spec loop = {"klamm._native._Loop", sizeof(Loop), 0, INTERNAL_TYPE, loop_slots};
  static PyMethodDef functions[] = {{"watch_loop", watch_loop, METH_VARARGS, NULL}, {0}};
  return PyModule_AddFunctions(module, functions) == 0 && (loop_type = add_type(module, &loop)) != NULL &&
         add_type(module, &cursor) != NULL && (iterator_type = add_type(module, &iterator)) != NULL;
}
