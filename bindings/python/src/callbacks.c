#include "callbacks.h"

#include "failure.h"
#include "partitions.h"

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
    result = PyErr_GetRaisedException();
    if (PyList_Append(PyTuple_GetItem(target, 1), result) < 0) PyErr_WriteUnraisable(target);
  }
  Py_XDECREF(argument);
  Py_DECREF(result);
  Py_DECREF(target);
}

static void enter_python(void* target, Event event) {
  if (event.token != NULL && !Py_IsInitialized()) return;
  const PyGILState_STATE state = PyGILState_Ensure();
  call_target(target, event);
  PyGILState_Release(state);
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
  return add_address(module, "on_done", on_done) && add_address(module, "on_token", on_token) &&
         add_address(module, "on_partitions_revoked", on_partitions_revoked) &&
         add_address(module, "on_partitions_assigned", on_partitions_assigned) &&
         add_address(module, "on_partitions_lost", on_partitions_lost);
}
