#include "table.h"

#include "failure.h"
#include "record.h"

/* Keeps the GIL, because a thread that holds the table's lock only works on memory, and never needs the GIL. */
static PyObject* table_get(PyObject* Py_UNUSED(module), PyObject* arguments) {
  unsigned long table = 0;
  const char* key = NULL;
  Py_ssize_t size = 0;
  if (!PyArg_ParseTuple(arguments, "ks#", &table, &key, &size)) return NULL;
  klamm_records_t* records = NULL;
  klamm_error_t* error = NULL;
  /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
  if (klamm_table_get((klamm_table_t*)table, key, (size_t)size, &records, &error) != KLAMM_OK)
    return raise_error(error);
  PyObject* topic = NULL;
  PyObject* found = new_records(records, &topic);
  Py_XDECREF(topic);
  klamm_records_free(records);
  return found;
}

bool add_table(PyObject* module) {
  static PyMethodDef functions[] = {{"table_get", table_get, METH_VARARGS, NULL}, {0}};
  return PyModule_AddFunctions(module, functions) == 0;
}
