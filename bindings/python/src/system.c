#include "system.h"

#include <pthread.h>

unsigned forks;

static void count_fork(void) { forks++; }

static PyObject* fork_count(PyObject* Py_UNUSED(module), PyObject* Py_UNUSED(argument)) {
  return PyLong_FromUnsignedLong(forks);
}

static PyObject* monotonic(PyObject* Py_UNUSED(module), PyObject* Py_UNUSED(argument)) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return PyFloat_FromDouble((double)now.tv_sec + (double)now.tv_nsec * 1e-9);
}

// Python has only a global stack size. No other thread sees it change here, because this one keeps the GIL.
static PyObject* call_with_stack_size(PyObject* Py_UNUSED(module), PyObject* arguments) {
  Py_ssize_t size;
  PyObject* start_thread;
  if (!PyArg_ParseTuple(arguments, "nO", &size, &start_thread)) return NULL;
  const size_t usual_size = PyThread_get_stacksize();
  if (usual_size >= (size_t)size) return PyObject_CallNoArgs(start_thread);
  if (PyThread_set_stacksize((size_t)size) != 0) return PyErr_Format(PyExc_RuntimeError, "cannot set the stack size");
  PyObject* result = PyObject_CallNoArgs(start_thread);
  PyThread_set_stacksize(usual_size);
  return result;
}

bool add_system(PyObject* module) {
  static PyMethodDef functions[] = {{"call_with_stack_size", call_with_stack_size, METH_VARARGS, NULL},
                                    {"fork_count", fork_count, METH_NOARGS, NULL},
                                    {"monotonic", monotonic, METH_NOARGS, NULL},
                                    {0}};
  /* Unlike os.register_at_fork(), this also sees servers that fork in C, such as uWSGI. */
  if (pthread_atfork(NULL, NULL, count_fork) != 0) {
    PyErr_NoMemory();
    return false;
  }
  return PyModule_AddFunctions(module, functions) == 0;
}
