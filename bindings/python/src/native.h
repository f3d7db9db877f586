#pragma once
/* klamm._native has the work that is done once per record, and the functions that the C library calls back. The
 * package reaches the rest of the library through ctypes. _native.pyi documents what Python sees. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <klamm.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <structmember.h>
#include <time.h>

#define METHOD(function) ((PyCFunction)(void (*)(void))(function))
#define FINAL_TYPE (Py_TPFLAGS_DEFAULT | Py_TPFLAGS_IMMUTABLETYPE)
#define INTERNAL_TYPE (FINAL_TYPE | Py_TPFLAGS_DISALLOW_INSTANTIATION)

/* These add one file's types and functions to the module. They return false after setting an exception. */
bool add_attempt(PyObject* module);
bool add_callbacks(PyObject* module);
bool add_cursor(PyObject* module);
bool add_mailbox(PyObject* module);
bool add_metadata(PyObject* module);
bool add_owner(PyObject* module);
bool add_record(PyObject* module);
bool add_sender(PyObject* module);

/* ---- module.c ---- */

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
/* Clears the current exception and returns it. */
PyObject* take_exception(void);

/* A copy of an error's fields. */
typedef struct {
  int32_t code;
  bool retriable, abortable, fatal;
  const char* message;
  const klamm_error_t* source; /* has the details; NULL if the copy outlives it */
} Failure;

/* Returns a list of tuples, which is empty for NULL. */
PyObject* rows_of(const klamm_partitions_t* partitions);

Failure failure_of(const klamm_error_t* error);
/* Returns the arguments of errors._exception(). Runs no Python code, so Ctrl-C cannot interrupt it. */
PyObject* failure_tuple(Failure failure);
PyObject* exception_of(Failure failure);
/* Raises the error, frees it and returns NULL. */
PyObject* raise_error(klamm_error_t* error);

/* ---- record.c and metadata.c ---- */

PyObject* new_record(const klamm_consumer_record_t* row, PyObject* topic);
/* Reads all records into a tuple. *topic caches the last one's topic; see cache_text(). */
PyObject* new_records(klamm_records_t* records, PyObject** topic);
PyObject* new_metadata(PyObject* topic, int partition, long long offset, long long timestamp);

/* ---- mailbox.c ---- */

typedef struct Mailbox Mailbox;
extern PyTypeObject* mailbox_type;
extern unsigned forks; /* one more in a child than in its parent */

bool mailbox_has_mail(Mailbox* mailbox);
/* Returns the number of the calling task or thread. */
PyObject* mailbox_current_sender(Mailbox* mailbox);
/* Runs the waiting callbacks. Returns 1 if the caller may send, 0 if it must wait or has forked, and -1 on error. */
int mailbox_prepare_send(Mailbox* mailbox);
/* Sends a record, whose result goes to a callback, a future or nowhere (None). Returns the same as the above.
 * The sender is a SenderId, and must be a number if there is no receiver.
 * An observer, unless it is NULL, also gets the result. It does not count as a receiver. */
int mailbox_send(Mailbox* mailbox, klamm_producer_record_t* record, PyObject* sender, PyObject* receiver,
                 PyObject* observer);
