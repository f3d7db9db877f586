#pragma once
/* Frees an object of the C library. A __del__ method would swallow a KeyboardInterrupt that arrives while it runs. */

#include "objects.h"

bool add_owner(PyObject* module);
