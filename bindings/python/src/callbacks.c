/* Callbacks for the C library. Those of ctypes would swallow exceptions, such as the KeyboardInterrupt of Ctrl-C. */
#include <pthread.h>
#include <unistd.h>

#include "native.h"

PyObject* rows_of(const klamm_partitions_t* partitions) {
  const size_t count = klamm_partitions_count(partitions);
  PyObject* rows = PyList_New(0);
  for (size_t i = 0; i < count && rows != NULL; i++) {
    const klamm_partition_t* at = klamm_partitions_at(partitions, i);
    PyObject* epoch = at->has_leader_epoch ? PyLong_FromLong(at->leader_epoch) : Py_NewRef(Py_None);
    const Py_ssize_t size = (Py_ssize_t)klamm_partitions_metadata_size(partitions, i);
    PyObject* metadata = PyUnicode_DecodeUTF8(at->metadata, size, "replace");
    PyObject* row = Py_BuildValue("NiLNNL", text_of(at->topic), at->partition, (long long)at->offset, metadata, epoch,
                                  (long long)at->timestamp);
    if (row == NULL || PyList_Append(rows, row) < 0) Py_CLEAR(rows);
    Py_XDECREF(row);
  }
  return rows;
}

static PyObject* rows_at(PyObject* Py_UNUSED(module), PyObject* address) {
  const klamm_partitions_t* partitions = PyLong_AsVoidPtr(address);
  return PyErr_Occurred() ? NULL : rows_of(partitions);
}

typedef struct {
  const char* name;
  const klamm_partitions_t* partitions;
  const klamm_error_t* error;
  klamm_oauth_bearer_token_t* token;
} Event;

static PyObject* argument_of(Event event) {
  if (event.token != NULL) return PyLong_FromVoidPtr(event.token);
  if (event.name != NULL) return Py_BuildValue("sN", event.name, rows_of(event.partitions));
  PyObject* failure = event.error != NULL ? failure_tuple(failure_of(event.error)) : Py_NewRef(Py_None);
  return Py_BuildValue("NN", rows_of(event.partitions), failure);
}

/* `target` is a tuple of a function and a list, which receives what the function raises. */
static void call_target(PyObject* target, Event event) {
  Py_INCREF(target);
  PyObject* argument = argument_of(event);
  PyObject* result = argument != NULL ? PyObject_CallFunctionObjArgs(PyTuple_GetItem(target, 0), argument, NULL) : NULL;
  if (result == NULL) {
    result = take_exception();
    if (PyList_Append(PyTuple_GetItem(target, 1), result) < 0) PyErr_WriteUnraisable(target);
  }
  Py_XDECREF(argument);
  Py_DECREF(result);
  Py_DECREF(target);
}

/* At exit, Python before 3.14 ends other threads with pthread_exit(). Unwinding the library's frames would abort. */
static void sleep_until_exit(void* Py_UNUSED(argument)) {
  for (;;) pause();
}

static void enter_python(void* target, Event event) {
  if (event.token != NULL && !Py_IsInitialized()) return;
  pthread_cleanup_push(sleep_until_exit, NULL);
  const PyGILState_STATE state = PyGILState_Ensure();
  call_target(target, event);
  PyGILState_Release(state);
  pthread_cleanup_pop(0);
}

static void on_done(const klamm_partitions_t* offsets, const klamm_error_t* error, void* target) {
  enter_python(target, (Event){.partitions = offsets, .error = error});
}

static void on_token(klamm_oauth_bearer_token_t* token, void* target) { enter_python(target, (Event){.token = token}); }

#define LISTENER(function)                                                                                          \
  static void function(klamm_consumer_t* Py_UNUSED(consumer), const klamm_partitions_t* partitions, void* target) { \
    enter_python(target, (Event){.name = #function, .partitions = partitions});                                     \
  }
LISTENER(on_partitions_revoked)
LISTENER(on_partitions_assigned)
LISTENER(on_partitions_lost)

bool add_callbacks(PyObject* module) {
  static PyMethodDef functions[] = {{"rows_at", rows_at, METH_O, NULL}, {0}};
  return PyModule_AddFunctions(module, functions) == 0 && add_address(module, "on_done", on_done) &&
         add_address(module, "on_token", on_token) &&
         add_address(module, "on_partitions_revoked", on_partitions_revoked) &&
         add_address(module, "on_partitions_assigned", on_partitions_assigned) &&
         add_address(module, "on_partitions_lost", on_partitions_lost);
}
