#pragma once
/* The marks that loops leave on the list of a poll, and the iterator that leaves them. */

#include "objects.h"

bool add_marks(PyObject* module);
