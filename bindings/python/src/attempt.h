#pragma once
/* klamm.Attempt. No call here blocks, so all keep the GIL, which also makes the object thread-safe. */

#include "objects.h"

bool add_attempt(PyObject* module);
