#pragma once
/* Callbacks for the C library. Those of ctypes would swallow exceptions, such as the KeyboardInterrupt of Ctrl-C. */

#include "objects.h"

bool add_callbacks(PyObject* module);
