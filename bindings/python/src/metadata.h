#pragma once
/* klamm.RecordMetadata. */

#include "objects.h"

PyObject* new_metadata(PyObject* topic, int partition, long long offset, long long timestamp);

bool add_metadata(PyObject* module);
