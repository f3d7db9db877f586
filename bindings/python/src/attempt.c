#include "attempt.h"

#include "failure.h"
#include "record.h"

typedef struct {
  PyObject ob_base;
  klamm_attempt_t* open; /* NULL once it has ended */
  int number;
  bool was_abandoned;
} Attempt;

static PyTypeObject* attempt_type;

static PyObject* take_attempt(PyObject* Py_UNUSED(module), PyObject* address) {
  klamm_parallel_consumer_t* consumer = PyLong_AsVoidPtr(address);
  if (PyErr_Occurred()) return NULL;
  klamm_attempt_t* taken = NULL;
  klamm_error_t* error = NULL;
  if (klamm_parallel_consumer_take(consumer, &taken, &error) != KLAMM_OK) return raise_error(error);
  if (taken == NULL) return Py_NewRef(Py_None);
  Attempt* self = PyObject_New(Attempt, attempt_type);
  if (self == NULL) {
    klamm_attempt_free(taken);
    return NULL;
  }
  self->open = taken;
  self->number = klamm_attempt_number(taken);
  self->was_abandoned = false;
  return (PyObject*)self;
}

static void attempt_free(Attempt* self) {
  klamm_attempt_free(self->open);
  free_object(self);
}

static void update_abandoned(Attempt* self) {
  if (!self->was_abandoned) self->was_abandoned = klamm_attempt_is_abandoned(self->open);
}

static PyObject* attempt_is_abandoned(Attempt* self, void* Py_UNUSED(closure)) {
  update_abandoned(self);
  return PyBool_FromLong(self->was_abandoned);
}

static PyObject* attempt_may_start(Attempt* self, PyObject* Py_UNUSED(argument)) {
  return PyBool_FromLong(klamm_attempt_may_start(self->open));
}

static PyObject* attempt_records(Attempt* self, PyObject* Py_UNUSED(argument)) {
  size_t count = 0;
  const klamm_consumer_record_t* rows = klamm_attempt_records(self->open, &count);
  if (rows == NULL) return PyErr_Format(PyExc_RuntimeError, "the attempt has ended");
  PyObject* list = PyList_New((Py_ssize_t)count);
  PyObject* topic = NULL;
  for (size_t i = 0; i < count && list != NULL; i++) {
    const bool has_topic = (i > 0 && rows[i].topic == rows[i - 1].topic) || cache_text(&topic, rows[i].topic);
    PyObject* record = has_topic ? new_record(&rows[i], topic) : NULL;
    if (record == NULL || PyList_SetItem(list, (Py_ssize_t)i, record) < 0) Py_CLEAR(list);
  }
  Py_XDECREF(topic);
  return list;
}

static PyObject* attempt_postpone(Attempt* self, PyObject* milliseconds) {
  const long long pause = PyLong_AsLongLong(milliseconds);
  if (PyErr_Occurred()) return NULL;
  update_abandoned(self);
  klamm_attempt_postpone(self->open, pause, NULL); /* fails like klamm_attempt_finish() */
  return Py_NewRef(Py_None);
}

static PyObject* attempt_end(Attempt* self, PyObject* arguments) {
  int verdict = -1;
  const char *type = NULL, *reason = NULL;
  if (!PyArg_ParseTuple(arguments, "|iyy", &verdict, &type, &reason)) return NULL;
  update_abandoned(self); /* the library cannot tell afterwards */
  int32_t ends_run = 0;
  /* This fails only if the attempt has ended, or belongs to the parent process. */
  if (verdict >= 0) klamm_attempt_finish(self->open, verdict, type, reason, &ends_run, NULL);
  klamm_attempt_free(self->open);
  self->open = NULL;
  return PyBool_FromLong(ends_run);
}

bool add_attempt(PyObject* module) {
  static PyMemberDef members[] = {{"number", Py_T_INT, offsetof(Attempt, number), Py_READONLY,
                                   "1 for a record's first attempt, 2 for its first retry."},
                                  {0}};
  static PyGetSetDef properties[] = {
      {"is_abandoned", (getter)attempt_is_abandoned, NULL, "Whether the handler's result will be ignored.", NULL}, {0}};
  static PyMethodDef methods[] = {{"_may_start", METHOD(attempt_may_start), METH_NOARGS, NULL},
                                  {"_records", METHOD(attempt_records), METH_NOARGS, NULL},
 {"_postpone", METHOD(attempt_postpone), METH_O, NULL},
                                  {"_end", METHOD(attempt_end), METH_VARARGS, NULL},
                                  {0}};
  static PyType_Slot slots[] = {{Py_tp_doc, "One call of a ParallelConsumer's handler; see current_attempt()."},
                                {Py_tp_dealloc, attempt_free},
                                {Py_tp_members, members},
                                {Py_tp_getset, properties},
                                {Py_tp_methods, methods},
                                {0}};
  static PyType_Spec spec = {
      .name = "klamm.Attempt", .basicsize = sizeof(Attempt), .flags = INTERNAL_TYPE, .slots = slots};
  static PyMethodDef functions[] = {{"take_attempt", take_attempt, METH_O, NULL}, {0}};
  attempt_type = add_type(module, &spec);
  return attempt_type != NULL && PyModule_AddFunctions(module, functions) == 0;
}
