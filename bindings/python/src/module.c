#include "native.h"

static PyObject* make_exception;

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
  return (*cached = text_of(text)) != NULL;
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

PyObject* take_exception(void) {
  PyObject *type, *exception, *traceback;
  PyErr_Fetch(&type, &exception, &traceback);
  PyErr_NormalizeException(&type, &exception, &traceback);
  if (traceback != NULL) PyException_SetTraceback(exception, traceback);
  Py_XDECREF(type);
  Py_XDECREF(traceback);
  return exception;
}

Failure failure_of(const klamm_error_t* error) {
  return (Failure){klamm_error_code(error),     klamm_error_is_retriable(error), klamm_error_is_abortable(error),
                   klamm_error_is_fatal(error), klamm_error_message(error),      error};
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

static PyMethodDef functions[] = {
    {"call_with_stack_size", call_with_stack_size, METH_VARARGS, NULL},
    {"exception_at", exception_at, METH_O, NULL}, {"monotonic", monotonic, METH_NOARGS, NULL}, {0}};
static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "klamm._native", .m_size = -1,
                                 .m_methods = functions};

PyMODINIT_FUNC PyInit__native(void) {
  PyObject* errors = PyImport_ImportModule("klamm.errors");
  make_exception = errors != NULL ? PyObject_GetAttrString(errors, "_exception") : NULL;
  Py_XDECREF(errors);
  PyObject* module = make_exception != NULL ? PyModule_Create(&definition) : NULL;
  if (module == NULL) return NULL;
  if (PyModule_AddStringConstant(module, "version", klamm_version()) < 0 || !add_attempt(module) ||
      !add_callbacks(module) || !add_cursor(module) || !add_mailbox(module) || !add_metadata(module) ||
      !add_owner(module) || !add_record(module) || !add_sender(module))
    Py_CLEAR(module);
  return module;
}
