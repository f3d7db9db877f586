#pragma once
/* The lookup of a key in a table. Through ctypes, it would take ten times as long. */

#include "objects.h"

bool add_table(PyObject* module);
