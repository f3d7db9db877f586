#include "failure.h"

#include "partitions.h"

static PyObject* make_exception; /* errors.py sets it while the package is imported */

Failure failure_of(const klamm_error_t* error) {
  return (Failure){.code = klamm_error_code(error),
                   .retriable = klamm_error_is_retriable(error),
                   .abortable = klamm_error_is_abortable(error),
                   .fatal = klamm_error_is_fatal(error),
                   .message = klamm_error_message(error),
                   .source = error};
}

PyObject* failure_tuple(Failure failure) {
  const char* name = klamm_error_code_name(failure.code);
  return Py_BuildValue("NisiiiNN", text_of(failure.message != NULL ? failure.message : name), failure.code, name,
                       failure.retriable, failure.abortable, failure.fatal,
                       rows_of(klamm_error_partitions(failure.source)),
                       rows_of(klamm_error_divergent_offsets(failure.source)));
}

PyObject* exception_of(Failure failure) {
  PyObject* arguments = failure_tuple(failure);
  PyObject* exception = arguments != NULL ? PyObject_CallObject(make_exception, arguments) : NULL;
  Py_XDECREF(arguments);
  return exception;
}

PyObject* raise_error(klamm_error_t* error) {
  PyObject* exception = exception_of(failure_of(error));
  klamm_error_free(error);
  if (exception != NULL) PyErr_SetObject((PyObject*)Py_TYPE(exception), exception);
  Py_XDECREF(exception);
  return NULL;
}

static PyObject* exception_at(PyObject* Py_UNUSED(module), PyObject* address) {
  const klamm_error_t* error = PyLong_AsVoidPtr(address);
  return PyErr_Occurred() ? NULL : exception_of(failure_of(error));
}

static PyObject* set_exception_factory(PyObject* Py_UNUSED(module), PyObject* function) {
  make_exception = Py_NewRef(function);
  return Py_NewRef(Py_None);
}

bool add_failure(PyObject* module) {
  static PyMethodDef functions[] = {{"exception_at", exception_at, METH_O, NULL},
                                    {"set_exception_factory", set_exception_factory, METH_O, NULL},
                                    {0}};
  return PyModule_AddFunctions(module, functions) == 0;
}
