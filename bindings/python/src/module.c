/* klamm._native has the work that is done once per record, and the functions that the C library calls back. The
 * package reaches the rest of the library through ctypes. _native.pyi documents what Python sees. */
#include "attempt.h"
#include "callbacks.h"
#include "cursor.h"
#include "failure.h"
#include "mailbox.h"
#include "marks.h"
#include "metadata.h"
#include "owner.h"
#include "partitions.h"
#include "record.h"
#include "sender.h"
#include "system.h"
#include "table.h"

/* Each call adds one file's types and functions, or returns false after setting an exception. */
static bool add_all(PyObject* module) {
  if (!add_attempt(module)) return false;
  if (!add_callbacks(module)) return false;
  if (!add_cursor(module)) return false;
  if (!add_failure(module)) return false;
  if (!add_mailbox(module)) return false;
  if (!add_marks(module)) return false;
  if (!add_metadata(module)) return false;
  if (!add_owner(module)) return false;
  if (!add_partitions(module)) return false;
  if (!add_record(module)) return false;
  if (!add_sender(module)) return false;
  if (!add_system(module)) return false;
  if (!add_table(module)) return false;
  return PyModule_AddStringConstant(module, "version", klamm_version()) == 0;
}

PyMODINIT_FUNC PyInit__native(void) {
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "klamm._native", .m_size = -1};
  PyObject* module = PyModule_Create(&definition);
  if (module == NULL) return NULL;
  if (!add_all(module)) Py_CLEAR(module);
  return module;
}
