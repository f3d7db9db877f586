#include "objects.h"

PyTypeObject* add_type(PyObject* module, PyType_Spec* spec) {
  PyTypeObject* type = (PyTypeObject*)PyType_FromSpec(spec);
  if (type != NULL && PyModule_AddType(module, type) < 0) Py_CLEAR(type);
  return type;
}

bool add_address(PyObject* module, const char* name, void* function) {
  return PyModule_AddIntConstant(module, name, (long)function) == 0;
}

void free_object(void* object) {
  PyObject* type = (PyObject*)Py_TYPE((PyObject*)object);
  PyObject_Free(object);
  Py_DECREF(type);
}

void free_any_object(void* object) {
  PyTypeObject* type = Py_TYPE((PyObject*)object);
  ((freefunc)PyType_GetSlot(type, Py_tp_free))(object);
  Py_DECREF((PyObject*)type);
}

PyObject* text_of(const char* text) { return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace"); }

bool cache_text(PyObject** cached, const char* text) {
  const char* last = *cached != NULL ? PyUnicode_AsUTF8AndSize(*cached, NULL) : NULL;
  if (last != NULL && strcmp(last, text) == 0) return true;
  Py_CLEAR(*cached);
  *cached = text_of(text);
  return *cached != NULL;
}

PyObject* compare_fields(PyTypeObject* type, PyObject* self, PyObject* other, int operation) {
  if ((operation != Py_EQ && operation != Py_NE) || !PyObject_TypeCheck(other, type))
    return Py_NewRef(Py_NotImplemented);
  PyObject* left = PyObject_CallMethod(self, "__reduce__", NULL);
  PyObject* right = left != NULL ? PyObject_CallMethod(other, "__reduce__", NULL) : NULL;
  PyObject* result = right != NULL ? PyObject_RichCompare(left, right, operation) : NULL;
  Py_XDECREF(left);
  Py_XDECREF(right);
  return result;
}

Py_hash_t hash_position(PyObject* topic, int partition, long long offset) {
  PyObject* position = Py_BuildValue("OiL", topic, partition, offset);
  const Py_hash_t hash = position != NULL ? PyObject_Hash(position) : -1;
  Py_XDECREF(position);
  return hash;
}
