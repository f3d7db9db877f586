#pragma once
/* Hands a consumer's records to the application. _reader.py has the rule, and does whatever is not a plain step. */

#include "objects.h"

bool add_cursor(PyObject* module);
