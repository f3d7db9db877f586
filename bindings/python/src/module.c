#include <Python.h>
#include <klamm.h>

static struct PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "klamm._native", .m_size = -1};

PyMODINIT_FUNC PyInit__native(void) {
  PyObject* module = PyModule_Create(&definition);
  if (module != NULL && PyModule_AddStringConstant(module, "version", klamm_version()) < 0) Py_CLEAR(module);
  return module;
}
