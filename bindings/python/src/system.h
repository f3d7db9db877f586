#pragma once
/* Forks and the clock, where Python's own functions are not enough. */

#include "objects.h"

extern unsigned forks; /* one more in a child than in its parent */

bool add_system(PyObject* module);
