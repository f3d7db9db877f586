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

bool add_system(PyObject* module) {
  static PyMethodDef functions[] = {{"fork_count", fork_count, METH_NOARGS, NULL},
                                    {"monotonic", monotonic, METH_NOARGS, NULL},
                                    {0}};
  /* Unlike os.register_at_fork(), this also sees servers that fork in C, such as uWSGI. */
  if (pthread_atfork(NULL, NULL, count_fork) != 0) {
    PyErr_NoMemory();
    return false;
  }
  return PyModule_AddFunctions(module, functions) == 0;
}
