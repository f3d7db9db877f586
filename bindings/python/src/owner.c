#include "owner.h"

#include "system.h"

typedef struct {
  PyObject ob_base;
  void* object;
  void** slot; /* the address of `object` */
  void (*release)(void*);
  PyObject* keep;
  unsigned forks;
} Owner;

static PyObject* owner_new(PyTypeObject* type, PyObject* arguments, PyObject* Py_UNUSED(keywords)) {
  unsigned long release;
  PyObject* keep;
  if (!PyArg_ParseTuple(arguments, "kO", &release, &keep)) return NULL;
  Owner* self = PyObject_New(Owner, type);
  if (self == NULL) return NULL;
  self->object = NULL;
  self->slot = &self->object;
  self->release = (void (*)(void*))release;
  self->keep = Py_NewRef(keep);
  self->forks = forks;
  return (PyObject*)self;
}

static void owner_free(Owner* self) {
  if (self->forks == forks && Py_IsInitialized()) {
    PyThreadState* thread = PyEval_SaveThread(); /* a client waits for its oauth_bearer_token_callback */
    self->release(self->object);
    PyEval_RestoreThread(thread);
    Py_DECREF(self->keep);
  }
  free_object(self);
}

bool add_owner(PyObject* module) {
  static PyMemberDef members[] = {{"slot", Py_T_ULONG, offsetof(Owner, slot), Py_READONLY, NULL}, {0}};
  static PyType_Slot slots[] = {{Py_tp_new, owner_new}, {Py_tp_dealloc, owner_free}, {Py_tp_members, members}, {0}};
  static PyType_Spec spec = {
      .name = "klamm._native.Owner", .basicsize = sizeof(Owner), .flags = FINAL_TYPE, .slots = slots};
  return add_type(module, &spec) != NULL;
}
