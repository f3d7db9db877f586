#pragma once
/* Helpers for Python objects, which all files of the extension use. */

#include <Python.h>
#include <klamm.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The limited API's Py_None is a function call, and each send needs it many times. The symbol is in the stable ABI. */
#undef Py_None
#define Py_None (&_Py_NoneStruct)

#define METHOD(function) ((PyCFunction)(void (*)(void))(function))
#define FINAL_TYPE (Py_TPFLAGS_DEFAULT | Py_TPFLAGS_IMMUTABLETYPE)
#define INTERNAL_TYPE (FINAL_TYPE | Py_TPFLAGS_DISALLOW_INSTANTIATION)

PyTypeObject* add_type(PyObject* module, PyType_Spec* spec);
bool add_address(PyObject* module, const char* name, void* function);
/* Frees an object of a type that the garbage collector does not track. */
void free_object(void* object);
/* Like free_object(), but slower, and for any type. */
void free_any_object(void* object);
/* Decodes UTF-8, and replaces invalid sequences. */
PyObject* text_of(const char* text);
/* Sets *cached to the text, unless it is equal already. Returns false after setting an exception. */
bool cache_text(PyObject** cached, const char* text);
/* Implements == and != for a type whose __reduce__ returns all fields. */
PyObject* compare_fields(PyTypeObject* type, PyObject* self, PyObject* other, int operation);
Py_hash_t hash_position(PyObject* topic, int partition, long long offset);
