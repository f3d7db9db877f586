#include "mailbox.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "failure.h"
#include "metadata.h"
#include "system.h"

enum {
  MAX_LINES = 1000,     /* an idle application must not collect lines without limit */
  MAX_DEPTH = 16,       /* callbacks that wait run further ones, which must not exhaust the stack */
  MAX_BACKLOG = 4 << 20 /* bytes; beyond this, other threads' sends wait for the callbacks */
};

/* The lowest bits of a record's `user` say what the other bits are. */
enum { USER_IS_RECEIVER, USER_IS_OBSERVED, USER_IS_SENDER, USER_KINDS = 4 };

/* Consecutive records share it if they can. Only threads with the GIL allocate, read and free it. */
typedef struct {
  PyObject* target; /* a callback, a future, or the tuple of store_result() */
  PyObject* sender; /* a SenderId */
  size_t records;
} Receiver;

typedef struct {
  PyObject* observer;
  void* user; /* what the record would have without an observer */
} ObservedRecord;

typedef enum { LOG_LINE, FOR_RECEIVER, FOR_OBSERVER, FAILED_RECORDS } MessageKind;

typedef struct {
  union {
    Receiver* receiver;
    PyObject* observer;
    Py_ssize_t sender; /* of FAILED_RECORDS, which have no receiver */
  };
  int64_t offset;
  int64_t timestamp; /* for an observer, the time of the result in nanoseconds */
  Failure failure;
  int32_t number; /* the partition, the log level, or the count of failed records */
  uint32_t size : 30;
  uint32_t kind : 2;
  char text[]; /* the topic, or the line */
} Message;

typedef struct {
  PyObject* sender; /* NULL if it is unknown */
  Py_ssize_t count;
  Failure first;
} FailedRecords;

/* Messages are contiguous, because one CPU core writes them and another reads them. A linked list costs 100 ns more
 * for each message. */
typedef struct {
  char* bytes;
  size_t begin, end, capacity;
  size_t last; /* where the last message begins */
  Py_ssize_t lines;
  FailedRecords failed; /* are being dispatched, or there was no memory for their messages */
} Mail;

struct Mailbox {
  PyObject ob_base;
  /* Guarded by the GIL. */
  PyObject* owner;
  PyObject* pending_lines; /* the owner's list */
  klamm_producer_t* producer;
  PyObject* current_sender; /* that of the producer's Failures */
  int has_real_threads;
  uint64_t last_thread;    /* the id of the last thread state that has sent outside an event loop */
  PyObject* last_sender;   /* its number */
  PyObject* topic;         /* of the last report */
  Receiver* last_receiver; /* NULL once it is freed */
  Mail taken;
  Mail deferred;             /* the callbacks that a dispatch beyond MAX_DEPTH has left to its caller */
  unsigned long dispatcher;  /* the thread that runs callbacks, while depth is not 0 */
  int depth;                 /* greenlets may end their calls in any order */
  unsigned long long rounds; /* counts the outermost calls of dispatch() that have succeeded */
  unsigned long long transaction; /* the producer changes it whenever a transaction begins or ends */
  unsigned forks;
  int read_end, write_end; /* the pipe holds one byte while has_mail is set */
  atomic_bool has_mail;
  char padding[64]; /* each send reads the fields above, and each report writes those below */
  pthread_mutex_t mutex;
  Mail posted;
};

PyTypeObject* mailbox_type;
static PyObject *set_result, *threading, *get_ident;
/* asyncio._get_running_loop, and its C function and module if it is built in. A direct call costs a third. */
static struct {
  PyObject *object, *module;
  PyCFunction function;
} get_running_loop;

/* ---- Any thread, without the GIL ---- */

static void signal_and_unlock(Mailbox* self) {
  if (!self->has_mail) {
    self->has_mail = true; /* first, so that a thread that the pipe wakes finds the mail */
    if (write(self->write_end, "", 1) != 1) self->has_mail = false;
  }
  pthread_mutex_unlock(&self->mutex);
}

static Failure copy_failure(const klamm_error_t* error) {
  Failure failure = failure_of(error);
  failure.message = strdup(failure.message);
  failure.source = NULL;
  return failure;
}

/* Returns NULL if there is no memory. */
static inline Message* post(Mail* mail, const Message* message, const char* text) {
  const size_t length = strlen(text) + 1;
  const size_t size = (sizeof *message + length + 7) / 8 * 8;
  if (mail->end + size > mail->capacity) {
    const size_t capacity = 2 * (mail->end + size);
    char* bytes = realloc(mail->bytes, capacity);
    if (bytes == NULL) return NULL;
    mail->bytes = bytes;
    mail->capacity = capacity;
  }
  Message* posted = (Message*)(mail->bytes + mail->end);
  __builtin_prefetch((char*)posted + 512, 1);
  *posted = *message;
  posted->size = (uint32_t)size;
  memcpy(posted->text, text, length);
  mail->last = mail->end;
  mail->end += size;
  return posted;
}

static int kind_of(const void* user) { return (int)((uintptr_t)user % USER_KINDS); }

/* Returns false if there is no memory. */
static inline bool post_result(Mail* mail, const Message* message, const char* text, const klamm_error_t* error) {
  Message* posted = post(mail, message, text);
  if (posted != NULL && error != NULL) posted->failure = copy_failure(error);
  return posted != NULL;
}

/* A run of similar failures takes one message. Returns false if there is no memory. */
static bool post_failed_record(Mail* mail, Py_ssize_t sender, const klamm_error_t* error) {
  Message* last = mail->end > 0 ? (Message*)(mail->bytes + mail->last) : NULL;
  if (last != NULL && last->kind == FAILED_RECORDS && last->sender == sender &&
      last->failure.code == klamm_error_code(error) && last->number < INT32_MAX) {
    last->number++;
    return true;
  }
  return post_result(mail, &(Message){.kind = FAILED_RECORDS, .sender = sender, .number = 1}, "", error);
}

/* Posts a separate report for the observer. Returns the record's own `user`. */
static void* report_to_observer(Mailbox* self, const klamm_delivery_t* delivery) {
  ObservedRecord* observed = (ObservedRecord*)((char*)delivery->user - USER_IS_OBSERVED);
  void* user = observed->user;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  const Message report = {.kind = FOR_OBSERVER,
                          .observer = observed->observer,
                          .offset = delivery->offset,
                          .timestamp = (int64_t)now.tv_sec * 1000000000 + now.tv_nsec,
                          .number = delivery->partition};
  free(observed);
  pthread_mutex_lock(&self->mutex);
  post_result(&self->posted, &report, "", delivery->error);
  signal_and_unlock(self);
  return user;
}

static bool post_delivery(Mail* mail, void* user, const klamm_delivery_t* delivery) {
  if (kind_of(user) == USER_IS_SENDER)
    return post_failed_record(mail, (Py_ssize_t)((uintptr_t)user / USER_KINDS), delivery->error);
  const Message report = {.kind = FOR_RECEIVER,
                          .receiver = user,
                          .offset = delivery->offset,
                          .timestamp = delivery->timestamp,
                          .number = delivery->partition};
  return post_result(mail, &report, delivery->topic, delivery->error);
}

static void on_delivery(const klamm_delivery_t* delivery, void* mailbox) {
  Mailbox* self = mailbox;
  void* user = delivery->user;
  if (kind_of(user) == USER_IS_OBSERVED) user = report_to_observer(self, delivery);
  if (kind_of(user) == USER_IS_SENDER && delivery->error == NULL) return;
  pthread_mutex_lock(&self->mutex);
  if (!post_delivery(&self->posted, user, delivery)) {
    FailedRecords* failed = &self->posted.failed;
    if (failed->count == 0)
      failed->first = delivery->error != NULL ? copy_failure(delivery->error) : (Failure){.code = KLAMM_OUT_OF_MEMORY};
    failed->count++;
  }
  signal_and_unlock(self);
}

static void on_log(int32_t level, const char* text, void* mailbox) {
  Mailbox* self = mailbox;
  if (self->forks != forks) return;
  pthread_mutex_lock(&self->mutex);
  self->posted.lines++;
  if (self->posted.lines == MAX_LINES) text = "dropping further log lines until the client is used again";
  if (self->posted.lines <= MAX_LINES) post(&self->posted, &(Message){.kind = LOG_LINE, .number = level}, text);
  signal_and_unlock(self);
}

/* ---- With the GIL. Functions that return bool return false after setting an exception. ---- */

static bool discard(PyObject* result) {
  Py_XDECREF(result);
  return result != NULL;
}

static void release_receiver(Mailbox* self, Receiver* receiver) {
  receiver->records--;
  if (receiver->records > 0) return;
  if (self->last_receiver == receiver) self->last_receiver = NULL;
  Py_DECREF(receiver->target);
  Py_DECREF(receiver->sender);
  PyMem_Free(receiver);
}

static bool resolve_future(Mailbox* self, const Receiver* future, PyObject* metadata, PyObject* error) {
  if (error != Py_None)
    return discard(PyObject_CallMethod(self->owner, "on_failed_future", "OOO", future->sender, future->target, error));
  if (discard(PyObject_CallMethodObjArgs(future->target, set_result, metadata, NULL))) return true;
  if (!PyErr_ExceptionMatches(PyExc_Exception)) return false;
  PyErr_Clear(); /* the future was cancelled, or its loop is closed */
  return true;
}

static bool run_callback(Mailbox* self, const Receiver* callback, PyObject* metadata, PyObject* error) {
  PyObject* result = PyObject_CallFunctionObjArgs(callback->target, metadata, error, NULL);
  if (result != NULL && result != Py_None)
    result = PyObject_CallMethod(self->owner, "check_callback_result", "(N)", result);
  if (discard(result)) return true;
  PyObject* raised = PyErr_GetRaisedException();
  return discard(PyObject_CallMethod(self->owner, "on_callback_error", "ONO", callback->sender, raised, error));
}

static PyObject* metadata_of(Mailbox* self, const Message* report) {
  if (!cache_text(&self->topic, report->text)) return NULL;
  return new_metadata(self->topic, report->number, report->offset, report->timestamp);
}

static bool run_observer(const Message* report) {
  PyObject* error = report->failure.code != KLAMM_OK ? exception_of(report->failure) : Py_NewRef(Py_None);
  free((char*)report->failure.message);
  bool ok = false;
  if (error != NULL) {
    ok = discard(PyObject_CallFunction(report->observer, "iLLO", report->number, (long long)report->offset,
                                       (long long)report->timestamp, error));
  }
  Py_XDECREF(error);
  Py_DECREF(report->observer);
  return ok;
}

/* Leaves the report's failure to flush(). Takes over its message. */
static void keep_failure(FailedRecords* failed, const Message* report) {
  if (failed->count == 0) {
    failed->sender = Py_NewRef(report->receiver->sender);
    failed->first = report->failure;
  } else {
    free((char*)report->failure.message);
  }
  failed->count++;
}

/* Takes over the reference to the metadata. */
static bool run_receiver(Mailbox* self, const Message* report, PyObject* metadata) {
  Receiver* receiver = report->receiver;
  PyObject* error = report->failure.code != KLAMM_OK ? exception_of(report->failure) : Py_NewRef(Py_None);
  bool ok = false;
  if (error == NULL) { /* after Ctrl-C */
    keep_failure(&self->taken.failed, report);
  } else {
    if (report->failure.message != NULL) free((char*)report->failure.message);
    if (PyCallable_Check(receiver->target))
      ok = run_callback(self, receiver, metadata, error);
    else
      ok = resolve_future(self, receiver, metadata, error);
    Py_DECREF(error);
  }
  Py_DECREF(metadata);
  release_receiver(self, receiver);
  return ok;
}

/* Takes over the reference to the metadata. The target is a list for the result, and a function to call afterwards.
 * No Python code runs before the list has the result, so Ctrl-C cannot take it from a thread that waits for it. */
static bool store_result(Mailbox* self, const Message* report, PyObject* metadata) {
  PyObject* target = report->receiver->target;
  const bool has_failed = report->failure.code != KLAMM_OK;
  PyObject* result = Py_BuildValue("NN", metadata, has_failed ? failure_tuple(report->failure) : Py_NewRef(Py_None));
  const bool ok = result != NULL && PyList_Append(PyTuple_GetItem(target, 0), result) == 0 &&
                  discard(PyObject_CallNoArgs(PyTuple_GetItem(target, 1)));
  Py_XDECREF(result);
  if (has_failed && !ok)
    keep_failure(&self->taken.failed, report);
  else
    free((char*)report->failure.message);
  release_receiver(self, report->receiver);
  return ok;
}

static bool defer_message(Mailbox* self, const Message* message) {
  if (post(&self->deferred, message, message->text) == NULL) return discard(PyErr_NoMemory());
  self->taken.begin += message->size;
  return true;
}

/* Removes the message before any Python code runs, because that code may dispatch too. */
static bool dispatch_message(Mailbox* self, Mail* mail) {
  const Message* stored = (Message*)(mail->bytes + mail->begin);
  if (self->depth > MAX_DEPTH && stored->kind == FOR_RECEIVER && PyCallable_Check(stored->receiver->target))
    return defer_message(self, stored);
  const Message message = *stored;
  PyObject* content = Py_None;
  if (message.kind == FOR_RECEIVER) content = metadata_of(self, stored);
  if (message.kind == LOG_LINE) content = text_of(stored->text);
  if (message.kind == FAILED_RECORDS) content = PyLong_FromSsize_t(message.sender);
  if (content == NULL) return false;
  mail->begin += message.size;
  if (mail == &self->deferred && mail->begin == mail->end) {
    free(mail->bytes);
    *mail = (Mail){0};
  }
  if (message.kind == FOR_RECEIVER && PyTuple_CheckExact(message.receiver->target))
    return store_result(self, &message, content);
  if (message.kind == FOR_RECEIVER) return run_receiver(self, &message, content);
  if (message.kind == FOR_OBSERVER) return run_observer(&message);
  if (message.kind == LOG_LINE)
    return discard(PyObject_CallMethod(self->owner, "on_log", "iN", message.number, content));
  self->taken.failed = (FailedRecords){.sender = content, .count = message.number, .first = message.failure};
  return true;
}

/* Clears the count last, so that Ctrl-C can repeat a failure but never hide it. */
static bool dispatch_failures(Mailbox* self) {
  const FailedRecords failed = self->taken.failed;
  PyObject* sender = Py_NewRef(failed.sender != NULL ? failed.sender : Py_None);
  if (!discard(PyObject_CallMethod(self->owner, "on_failed_records", "NnN", sender, failed.count,
                                   exception_of(failed.first))))
    return false;
  free((char*)self->taken.failed.first.message);
  sender = self->taken.failed.sender; /* a nested call may have cleared it */
  self->taken.failed = (FailedRecords){0};
  Py_XDECREF(sender);
  return true;
}

static bool dispatch_taken(Mailbox* self) {
  bool ok = true;
  while (ok && self->forks == forks) {
    Mail* mail = self->deferred.end > 0 && self->depth <= MAX_DEPTH ? &self->deferred : &self->taken;
    if (mail->begin == mail->end && self->taken.failed.count == 0) break;
    ok = self->taken.failed.count > 0 ? dispatch_failures(self) : dispatch_message(self, mail);
  }
  return ok;
}

/* Asks Python each time, because gevent replaces the function. Returns 0 after setting an exception. */
static unsigned long current_thread(void) {
  PyObject* number = PyObject_CallMethodObjArgs(threading, get_ident, NULL);
  const unsigned long thread = number != NULL ? PyLong_AsUnsignedLongMask(number) : 0;
  Py_XDECREF(number);
  return thread;
}

static bool dispatch(Mailbox* self, unsigned long thread) {
  self->dispatcher = thread;
  self->depth++;
  bool ok = dispatch_taken(self); /* what an exception has left */
  if (ok && self->has_mail && self->forks == forks) {
    char byte;
    Mail spare = {.bytes = self->taken.bytes, .capacity = self->taken.capacity};
    if (spare.capacity > MAX_BACKLOG) {
      free(spare.bytes);
      spare = (Mail){0};
    }
    pthread_mutex_lock(&self->mutex);
    self->taken = self->posted;
    self->posted = spare;
    self->has_mail = self->read_end >= 0 && read(self->read_end, &byte, 1) != 1;
    pthread_mutex_unlock(&self->mutex);
    ok = dispatch_taken(self);
  }
  self->depth--;
  if (!ok || self->depth > 0) return ok;
  self->rounds++;
  if (PyList_Size(self->pending_lines) == 0 || self->forks != forks) return true;
  return discard(PyObject_CallMethod(self->owner, "write_lines", NULL));
}

bool mailbox_has_mail(Mailbox* self) { return atomic_load_explicit(&self->has_mail, memory_order_relaxed); }

/* A callback, or another thread meanwhile, may end the transaction. The record would then join the next one. */
static bool dispatch_before_send(Mailbox* self, unsigned long thread) {
  const unsigned long long transaction = self->transaction;
  if (!dispatch(self, thread)) return false;
  if (self->transaction == transaction) return true;
  PyObject* error = exception_of(
      (Failure){.code = KLAMM_TRANSACTION_ABORTED, .message = "the record's transaction ended during send()"});
  if (error != NULL) PyErr_SetObject((PyObject*)Py_TYPE(error), error);
  Py_XDECREF(error);
  return false;
}

int mailbox_prepare_send(Mailbox* self) {
  if (self->forks != forks) return 0;
  if (!mailbox_has_mail(self)) return 1;
  const unsigned long thread = current_thread();
  if (thread == 0) return -1;
  if (self->depth == 0) return dispatch_before_send(self, thread) ? 1 : -1;
  pthread_mutex_lock(&self->mutex);
  const bool has_room = self->posted.end + self->deferred.end < MAX_BACKLOG;
  pthread_mutex_unlock(&self->mutex);
  return has_room || self->dispatcher == thread;
}

/* Remembers the last thread, because even a threading.local would add a fifth to the cost of a send. */
PyObject* mailbox_current_sender(Mailbox* self) {
  PyObject* loop = get_running_loop.function != NULL ? get_running_loop.function(get_running_loop.module, NULL)
                                                     : PyObject_CallNoArgs(get_running_loop.object);
  const bool is_thread = loop == Py_None && self->has_real_threads;
  if (!discard(loop)) return NULL;
  const uint64_t thread = PyThreadState_GetID(PyThreadState_Get()); /* is never used again */
  if (is_thread && thread == self->last_thread) return Py_NewRef(self->last_sender);
  PyObject* sender = PyObject_CallNoArgs(self->current_sender);
  if (is_thread && sender != NULL) {
    Py_XDECREF(self->last_sender);
    self->last_sender = Py_NewRef(sender);
    self->last_thread = thread;
  }
  return sender;
}

static PyObject* current_sender(Mailbox* self, PyObject* Py_UNUSED(argument)) { return mailbox_current_sender(self); }

/* Returns NULL if there is no memory. */
static void* new_user(Mailbox* self, PyObject* sender, PyObject* target) {
  if (target == Py_None) return (void*)(PyLong_AsSize_t(sender) * USER_KINDS + USER_IS_SENDER);
  Receiver* receiver = self->last_receiver;
  if (receiver == NULL || receiver->target != target || receiver->sender != sender) {
    receiver = PyMem_Malloc(sizeof *receiver);
    if (receiver == NULL) return NULL;
    *receiver = (Receiver){.target = Py_NewRef(target), .sender = Py_NewRef(sender)};
    self->last_receiver = receiver;
  }
  receiver->records++;
  return receiver;
}

int mailbox_send(Mailbox* self, klamm_producer_record_t* record, PyObject* sender, PyObject* receiver,
                 PyObject* observer) {
  if (self->producer == NULL) return 0;
  ObservedRecord* observed = NULL;
  if (observer != NULL) {
    observed = malloc(sizeof *observed);
    if (observed == NULL) {
      PyErr_NoMemory();
      return -1;
    }
  }
  void* user = new_user(self, sender, receiver);
  if (user == NULL) {
    free(observed);
    PyErr_NoMemory();
    return -1;
  }
  record->user = user;
  if (observed != NULL) {
    *observed = (ObservedRecord){.observer = Py_NewRef(observer), .user = user};
    record->user = (char*)observed + USER_IS_OBSERVED;
  }
  klamm_error_t* error = NULL;
  const int32_t code = klamm_producer_try_send(self->producer, record, 1, NULL, &error);
  if (code == KLAMM_OK) return 1;
  if (kind_of(user) == USER_IS_RECEIVER) release_receiver(self, user);
  Py_XDECREF(observer);
  free(observed);
  if (code != KLAMM_WOULD_BLOCK) {
    raise_error(error);
    return -1;
  }
  klamm_error_free(error);
  return 0;
}

static PyObject* mailbox_new(PyTypeObject* type, PyObject* arguments, PyObject* Py_UNUSED(keywords)) {
  PyObject *owner, *pending_lines;
  int read_end, write_end;
  if (!PyArg_ParseTuple(arguments, "OO!ii", &owner, &PyList_Type, &pending_lines, &read_end, &write_end)) return NULL;
  Mailbox* self = (Mailbox*)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->owner = Py_NewRef(owner);
  self->pending_lines = Py_NewRef(pending_lines);
  self->read_end = read_end;
  self->write_end = write_end;
  self->forks = forks;
  pthread_mutex_init(&self->mutex, NULL);
  return (PyObject*)self;
}

/* A client dispatches all reports before it releases its mailbox. */
static void mailbox_free(Mailbox* self) {
  if (self->forks == forks) {
    free(self->taken.bytes);
    free(self->deferred.bytes);
    free(self->posted.bytes);
    pthread_mutex_destroy(&self->mutex);
  }
  Py_DECREF(self->owner);
  Py_DECREF(self->pending_lines);
  Py_XDECREF(self->current_sender);
  Py_XDECREF(self->last_sender);
  Py_XDECREF(self->topic);
  free_object(self);
}

static PyObject* mailbox_dispatch(Mailbox* self, PyObject* may_nest) {
  const unsigned long thread = current_thread();
  if (thread == 0) return NULL;
  if (self->depth > 0 && (may_nest != Py_True || self->dispatcher != thread)) return Py_NewRef(Py_False);
  return dispatch(self, thread) ? Py_NewRef(Py_True) : NULL;
}

static PyObject* mailbox_is_in_callback(Mailbox* self, PyObject* Py_UNUSED(argument)) {
  const unsigned long thread = current_thread();
  return thread != 0 ? PyBool_FromLong(self->depth > 0 && self->dispatcher == thread) : NULL;
}

static PyObject* mailbox_attach(Mailbox* self, PyObject* arguments) {
  PyObject *address, *function;
  if (!PyArg_ParseTuple(arguments, "OOp", &address, &function, &self->has_real_threads)) return NULL;
  self->current_sender = Py_NewRef(function);
  self->producer = PyLong_AsVoidPtr(address);
  return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

static PyObject* mailbox_detach(Mailbox* self, PyObject* Py_UNUSED(argument)) {
  self->producer = NULL;
  self->read_end = -1;
  return Py_NewRef(Py_None);
}

static bool find_get_running_loop(void) {
  PyObject* asyncio = PyImport_ImportModule("asyncio");
  PyObject* found = asyncio != NULL ? PyObject_GetAttrString(asyncio, "_get_running_loop") : NULL;
  Py_XDECREF(asyncio);
  if (found == NULL) return false;
  get_running_loop.object = found;
  if (PyCFunction_Check(found) && PyCFunction_GetFlags(found) == METH_NOARGS) {
    get_running_loop.function = PyCFunction_GetFunction(found);
    get_running_loop.module = PyCFunction_GetSelf(found);
  }
  return true;
}

bool add_mailbox(PyObject* module) {
  static PyMethodDef methods[] = {{"dispatch", METHOD(mailbox_dispatch), METH_O, NULL},
                                  {"is_in_callback", METHOD(mailbox_is_in_callback), METH_NOARGS, NULL},
                                  {"attach", METHOD(mailbox_attach), METH_VARARGS, NULL},
                                  {"current_sender", METHOD(current_sender), METH_NOARGS, NULL},
                                  {"detach", METHOD(mailbox_detach), METH_NOARGS, NULL},
                                  {0}};
  static PyMemberDef members[] = {{"rounds", Py_T_ULONGLONG, offsetof(Mailbox, rounds), Py_READONLY, NULL},
                                  {"transaction", Py_T_ULONGLONG, offsetof(Mailbox, transaction), 0, NULL},
                                  {0}};
  static PyType_Slot slots[] = {
      {Py_tp_new, mailbox_new}, {Py_tp_dealloc, mailbox_free}, {Py_tp_methods, methods}, {Py_tp_members, members}, {0}};
  static PyType_Spec mailbox = {
      .name = "klamm._native.Mailbox", .basicsize = sizeof(Mailbox), .flags = FINAL_TYPE, .slots = slots};
  if (!find_get_running_loop()) return false;
  set_result = PyUnicode_InternFromString("set_result");
  if (set_result == NULL) return false;
  get_ident = PyUnicode_InternFromString("get_ident");
  if (get_ident == NULL) return false;
  threading = PyImport_ImportModule("threading");
  if (threading == NULL) return false;
  mailbox_type = add_type(module, &mailbox);
  if (mailbox_type == NULL) return false;
  return add_address(module, "on_delivery", on_delivery) && add_address(module, "on_log", on_log);
}
