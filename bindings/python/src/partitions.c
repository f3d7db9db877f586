#include "partitions.h"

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

bool add_partitions(PyObject* module) {
  static PyMethodDef functions[] = {{"rows_at", rows_at, METH_O, NULL}, {0}};
  return PyModule_AddFunctions(module, functions) == 0;
}
