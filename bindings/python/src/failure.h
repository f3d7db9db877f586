#pragma once
/* Converts the library's errors to exceptions. */

#include "objects.h"

/* A copy of an error's fields. */
typedef struct {
  int32_t code;
  bool retriable, abortable, fatal;
  const char* message;
  const klamm_error_t* source; /* has the details; NULL if the copy outlives it */
} Failure;

Failure failure_of(const klamm_error_t* error);
/* Returns the arguments of errors._exception(). Runs no Python code, so Ctrl-C cannot interrupt it. */
PyObject* failure_tuple(Failure failure);
PyObject* exception_of(Failure failure);
/* Raises the error, frees it and returns NULL. */
PyObject* raise_error(klamm_error_t* error);

bool add_failure(PyObject* module);
