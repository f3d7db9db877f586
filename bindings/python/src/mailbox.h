#pragma once
/* Carries log lines and delivery reports from a client's I/O thread, which never takes the GIL, to Python. */

#include "objects.h"

typedef struct Mailbox Mailbox;
extern PyTypeObject* mailbox_type;

bool mailbox_has_mail(Mailbox* mailbox);
/* Returns the number of the calling task or thread. */
PyObject* mailbox_current_sender(Mailbox* mailbox);
/* Runs the waiting callbacks. Returns 1 if the caller may send, 0 if it must wait or has forked, and -1 on error. */
int mailbox_prepare_send(Mailbox* mailbox);
/* Sends a record, whose result goes to a callback, a future or nowhere (None). Returns the same as the above.
 * The sender is a SenderId, and must be a number if there is no receiver.
 * An observer, unless it is NULL, also gets the result. It does not count as a receiver. */
int mailbox_send(Mailbox* mailbox, klamm_producer_record_t* record, PyObject* sender, PyObject* receiver,
                 PyObject* observer);

bool add_mailbox(PyObject* module);
