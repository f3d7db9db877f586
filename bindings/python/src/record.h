#pragma once
/* klamm.ConsumerRecord. It owns copies of its bytes, so keeping a record does not pin a fetch response. */

#include "objects.h"

PyObject* new_record(const klamm_consumer_record_t* row, PyObject* topic);
/* Reads all records into a tuple. *topic caches the last one's topic; see cache_text(). */
PyObject* new_records(klamm_records_t* records, PyObject** topic);

bool add_record(PyObject* module);
