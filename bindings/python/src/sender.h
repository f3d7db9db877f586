#pragma once
/* Converts the arguments of send(). */

#include "objects.h"

bool add_sender(PyObject* module);
