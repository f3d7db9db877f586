#pragma once
/* Converts the library's lists of partitions. */

#include "objects.h"

/* Returns a list of tuples, which is empty for NULL. */
PyObject* rows_of(const klamm_partitions_t* partitions);

bool add_partitions(PyObject* module);
