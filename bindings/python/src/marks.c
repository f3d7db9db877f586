#include "marks.h"

typedef struct {
  PyObject ob_base;
  Py_ssize_t reached, passed, iterators, indexed, generation;
} Marks;

typedef struct {
  PyObject ob_base;
  Marks* marks;
  PyObject* list; /* NULL once the loop has ended */
  Py_ssize_t next, generation;
} Iterator;

static PyTypeObject* iterator_type;

static PyObject* marks_iterate(Marks* self, PyObject* list) {
  if (!PyList_Check(list)) return PyErr_Format(PyExc_TypeError, "iterate() takes a list");
  Iterator* iterator = (Iterator*)PyType_GenericAlloc(iterator_type, 0);
  if (iterator == NULL) return NULL;
  iterator->marks = (Marks*)Py_NewRef((PyObject*)self);
  iterator->list = Py_NewRef(list);
  iterator->generation = self->generation;
  self->iterators++;
  return (PyObject*)iterator;
}

static void end_loop(Iterator* self) {
  if (self->list != NULL) self->marks->iterators--;
  Py_CLEAR(self->list);
}

static PyObject* iterator_next(Iterator* self) {
  if (self->list == NULL) return NULL;
  Marks* marks = self->marks;
  if (marks->passed < self->next) marks->passed = self->next;
  if (self->next >= Py_SIZE(self->list) || self->generation != marks->generation) {
    end_loop(self);
    return NULL;
  }
  PyObject* record = PyList_GetItem(self->list, self->next);
  self->next++;
  if (marks->reached < self->next) marks->reached = self->next;
  marks->indexed = 0;
  Py_INCREF(record);
  return record;
}

static int iterator_traverse(Iterator* self, visitproc visit, void* arg) {
  Py_VISIT(self->list);
  return 0;
}

static void iterator_free(Iterator* self) {
  PyObject_GC_UnTrack(self);
  end_loop(self);
  Py_DECREF((PyObject*)self->marks);
  free_any_object(self);
}

bool add_marks(PyObject* module) {
  static PyMemberDef members[] = {{"reached", Py_T_PYSSIZET, offsetof(Marks, reached), Py_READONLY, NULL},
                                  {"passed", Py_T_PYSSIZET, offsetof(Marks, passed), Py_READONLY, NULL},
                                  {"iterators", Py_T_PYSSIZET, offsetof(Marks, iterators), Py_READONLY, NULL},
                                  {"indexed", Py_T_PYSSIZET, offsetof(Marks, indexed), 0, NULL},
                                  {"generation", Py_T_PYSSIZET, offsetof(Marks, generation), 0, NULL},
                                  {0}};
  static PyMethodDef methods[] = {{"iterate", METHOD(marks_iterate), METH_O, NULL}, {0}};
  static PyType_Slot slots[] = {{Py_tp_new, PyType_GenericNew},
                                {Py_tp_dealloc, free_object},
                                {Py_tp_members, members},
                                {Py_tp_methods, methods},
                                {0}};
  static PyType_Spec marks = {
      .name = "klamm._native.Marks", .basicsize = sizeof(Marks), .flags = FINAL_TYPE, .slots = slots};
  static PyType_Slot iterator_slots[] = {{Py_tp_dealloc, iterator_free},
                                         {Py_tp_traverse, iterator_traverse},
                                         {Py_tp_iter, PyObject_SelfIter},
                                         {Py_tp_iternext, iterator_next},
                                         {0}};
  static PyType_Spec iterator = {.name = "klamm._native._MarkingIterator",
                                 .basicsize = sizeof(Iterator),
                                 .flags = INTERNAL_TYPE | Py_TPFLAGS_HAVE_GC,
                                 .slots = iterator_slots};
  if (add_type(module, &marks) == NULL) return false;
  iterator_type = add_type(module, &iterator);
  return iterator_type != NULL;
}
