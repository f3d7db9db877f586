/* Carries log lines and delivery reports from a client's I/O thread, which never takes the GIL, to Python. */
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include "native.h"

enum {
  MAX_LINES = 1000,     /* an idle application must not collect lines without limit */
  MAX_BACKLOG = 4 << 20 /* bytes; beyond this, other threads' sends wait for the callbacks */
};

/* The `user` of a record that has an observer. Its address is marked with the lowest bit. */
typedef struct {
  PyObject *receiver, *observer;
} Observed;

/* A delivery report, or a log line if it has no receiver. */
typedef struct {
  PyObject* receiver;
  int64_t offset, timestamp;
  Failure failure;
  int32_t number; /* the partition, or the log level */
  uint32_t size : 31;
  uint32_t is_for_observer : 1; /* the timestamp is then the time of the result, in nanoseconds */
  char text[];                  /* the topic, or the line */
} Message;

/* Messages are contiguous, because one CPU core writes them and another reads them. A linked list costs 100 ns more
 * for each message. */
typedef struct {
  char* bytes;
  size_t begin, end, capacity;
  Py_ssize_t lines;
  Py_ssize_t failed; /* records without a receiver */
  Failure first_failure;
} Mail;

struct Mailbox {
  PyObject ob_base;
  /* Guarded by the GIL. */
  PyObject* owner;
  klamm_producer_t* producer;
  PyObject* topic; /* of the last report */
  Mail taken;
  unsigned long dispatcher; /* the thread that runs callbacks, while depth is not 0 */
  int depth;                /* greenlets may end their calls in any order */
  unsigned forks;
  int read_end, write_end; /* the pipe holds one byte while has_mail is set */
  atomic_bool has_mail;
  char padding[64]; /* each send reads the fields above, and each report writes those below */
  pthread_mutex_t mutex;
  Mail posted;
};

PyTypeObject* mailbox_type;
static PyObject *set_result, *threading, *get_ident;
unsigned forks;

static void count_fork(void) { forks++; }

/* ---- Any thread, without the GIL ---- */

static void signal_and_unlock(Mailbox* self) {
  if (!self->has_mail) self->has_mail = write(self->write_end, "", 1) == 1;
  pthread_mutex_unlock(&self->mutex);
}

static Failure copy_failure(const klamm_error_t* error) {
  Failure failure = failure_of(error);
  failure.message = strdup(failure.message);
  failure.source = NULL;
  return failure;
}

/* Returns NULL if there is no memory. */
static Message* post(Mail* mail, const Message* message, const char* text) {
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
  mail->end += size;
  return posted;
}

/* Posts a separate report for the observer. Returns the record's receiver. */
static PyObject* report_to_observer(Mailbox* self, const klamm_delivery_t* delivery) {
  Observed* observed = (Observed*)((char*)delivery->user - 1);
  PyObject* receiver = observed->receiver;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  const Message report = {observed->observer, delivery->offset, (int64_t)now.tv_sec * 1000000000 + now.tv_nsec,
                          .number = delivery->partition, .is_for_observer = 1};
  free(observed);
  pthread_mutex_lock(&self->mutex);
  Message* posted = post(&self->posted, &report, "");
  if (posted != NULL && delivery->error != NULL) posted->failure = copy_failure(delivery->error);
  signal_and_unlock(self);
  return receiver;
}

static void on_delivery(const klamm_delivery_t* delivery, void* mailbox) {
  Mailbox* self = mailbox;
  PyObject* receiver = (uintptr_t)delivery->user & 1 ? report_to_observer(self, delivery) : delivery->user;
  if (receiver == NULL && delivery->error == NULL) return;
  const Message report = {receiver, delivery->offset, delivery->timestamp, .number = delivery->partition};
  pthread_mutex_lock(&self->mutex);
  Message* posted = report.receiver != NULL ? post(&self->posted, &report, delivery->topic) : NULL;
  if (posted != NULL && delivery->error != NULL) posted->failure = copy_failure(delivery->error);
  if (posted == NULL && self->posted.failed++ == 0)
    self->posted.first_failure =
        delivery->error != NULL ? copy_failure(delivery->error) : (Failure){.code = KLAMM_OUT_OF_MEMORY};
  signal_and_unlock(self);
}

static void on_log(int32_t level, const char* text, void* mailbox) {
  Mailbox* self = mailbox;
  if (self->forks != forks) return;
  pthread_mutex_lock(&self->mutex);
  if (++self->posted.lines == MAX_LINES) text = "dropping further log lines until the client is used again";
  if (self->posted.lines <= MAX_LINES) post(&self->posted, &(Message){.number = level}, text);
  signal_and_unlock(self);
}

/* ---- With the GIL. Functions that return bool return false after setting an exception. ---- */

static bool discard(PyObject* result) {
  Py_XDECREF(result);
  return result != NULL;
}

static bool resolve_future(Mailbox* self, PyObject* future, PyObject* metadata, PyObject* error) {
  if (error != Py_None) return discard(PyObject_CallMethod(self->owner, "on_failed_future", "OO", future, error));
  if (discard(PyObject_CallMethodObjArgs(future, set_result, metadata, NULL))) return true;
  if (!PyErr_ExceptionMatches(PyExc_Exception)) return false;
  PyErr_Clear(); /* the future was cancelled, or its loop is closed */
  return true;
}

static bool run_callback(Mailbox* self, PyObject* callback, PyObject* metadata, PyObject* error) {
  PyObject* result = PyObject_CallFunctionObjArgs(callback, metadata, error, NULL);
  if (result != NULL && result != Py_None)
    result = PyObject_CallMethod(self->owner, "check_callback_result", "(N)", result);
  if (discard(result)) return true;
  return discard(PyObject_CallMethod(self->owner, "on_callback_error", "NO", take_exception(), error));
}

static PyObject* metadata_of(Mailbox* self, const Message* report) {
  if (!cache_text(&self->topic, report->text)) return NULL;
  return new_metadata(self->topic, report->number, report->offset, report->timestamp);
}

static bool run_observer(const Message* report) {
  PyObject* error = report->failure.code != KLAMM_OK ? exception_of(report->failure) : Py_NewRef(Py_None);
  free((char*)report->failure.message);
  const bool ok =
      error != NULL && discard(PyObject_CallFunction(report->receiver, "iLLO", report->number,
                                                     (long long)report->offset, (long long)report->timestamp, error));
  Py_XDECREF(error);
  Py_DECREF(report->receiver);
  return ok;
}

/* Removes the message before any Python code runs, because that code may dispatch too. */
static bool dispatch_message(Mailbox* self) {
  const Message* stored = (Message*)(self->taken.bytes + self->taken.begin);
  const Message message = *stored;
  if (message.is_for_observer) {
    self->taken.begin += message.size;
    return run_observer(&message);
  }
  PyObject* content = message.receiver != NULL ? metadata_of(self, stored) : text_of(stored->text);
  if (content == NULL) return false;
  self->taken.begin += message.size;
  if (message.receiver == NULL)
    return discard(PyObject_CallMethod(self->owner, "on_log", "iN", message.number, content));
  PyObject* error = message.failure.code != KLAMM_OK ? exception_of(message.failure) : Py_NewRef(Py_None);
  if (error == NULL && self->taken.failed++ == 0) /* after Ctrl-C, flush() reports it instead */
    self->taken.first_failure = message.failure;
  else if (message.failure.message != NULL)
    free((char*)message.failure.message);
  const bool ok = error != NULL && (PyCallable_Check(message.receiver) ? run_callback : resolve_future)(
                                       self, message.receiver, content, error);
  Py_XDECREF(error);
  Py_DECREF(content);
  Py_DECREF(message.receiver);
  return ok;
}

/* Clears the count last, so that Ctrl-C can repeat a failure but never hide it. */
static bool dispatch_failures(Mailbox* self) {
  const Py_ssize_t count = self->taken.failed;
  if (!discard(
          PyObject_CallMethod(self->owner, "on_failed_records", "nN", count, exception_of(self->taken.first_failure))))
    return false;
  if (self->taken.failed > 0) free((char*)self->taken.first_failure.message);
  self->taken.failed = 0;
  return true;
}

static bool dispatch_taken(Mailbox* self) {
  bool ok = true;
  while (ok && (self->taken.begin < self->taken.end || self->taken.failed > 0) && self->forks == forks)
    ok = self->taken.failed > 0 ? dispatch_failures(self) : dispatch_message(self);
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
    Mail spare = {self->taken.bytes, .capacity = self->taken.capacity};
    if (spare.capacity > MAX_BACKLOG) free(spare.bytes), spare = (Mail){0};
    pthread_mutex_lock(&self->mutex);
    self->taken = self->posted;
    self->posted = spare;
    self->has_mail = self->read_end >= 0 && read(self->read_end, &byte, 1) != 1;
    pthread_mutex_unlock(&self->mutex);
    ok = dispatch_taken(self);
  }
  self->depth--;
  return ok;
}

bool mailbox_has_mail(Mailbox* self) { return atomic_load_explicit(&self->has_mail, memory_order_relaxed); }

int mailbox_prepare_send(Mailbox* self) {
  if (self->forks != forks) return 0;
  if (!mailbox_has_mail(self)) return 1;
  const unsigned long thread = current_thread();
  if (thread == 0) return -1;
  if (self->depth == 0) return dispatch(self, thread) ? 1 : -1;
  pthread_mutex_lock(&self->mutex);
  const bool has_room = self->posted.end < MAX_BACKLOG;
  pthread_mutex_unlock(&self->mutex);
  return has_room || self->dispatcher == thread;
}

int mailbox_send(Mailbox* self, klamm_producer_record_t* record, PyObject* receiver, PyObject* observer) {
  if (self->producer == NULL) return 0;
  Observed* observed = NULL;
  if (observer != NULL && (observed = malloc(sizeof *observed)) == NULL) return PyErr_NoMemory(), -1;
  record->user = receiver = receiver != Py_None ? Py_NewRef(receiver) : NULL;
  if (observed != NULL) {
    *observed = (Observed){receiver, Py_NewRef(observer)};
    record->user = (char*)observed + 1;
  }
  klamm_error_t* error = NULL;
  const int32_t code = klamm_producer_try_send(self->producer, record, 1, NULL, &error);
  if (code == KLAMM_OK) return 1;
  Py_XDECREF(receiver);
  Py_XDECREF(observer);
  free(observed);
  if (code != KLAMM_WOULD_BLOCK) return raise_error(error), -1;
  klamm_error_free(error);
  return 0;
}

static PyObject* mailbox_new(PyTypeObject* type, PyObject* arguments, PyObject* Py_UNUSED(keywords)) {
  PyObject* owner;
  int read_end, write_end;
  if (!PyArg_ParseTuple(arguments, "Oii", &owner, &read_end, &write_end)) return NULL;
  Mailbox* self = (Mailbox*)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->owner = Py_NewRef(owner);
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
    free(self->posted.bytes);
    pthread_mutex_destroy(&self->mutex);
  }
  Py_DECREF(self->owner);
  Py_XDECREF(self->topic);
  free_object(self);
}

static PyObject* mailbox_dispatch(Mailbox* self, PyObject* may_nest) {
  const unsigned long thread = current_thread();
  if (thread == 0) return NULL;
  if (self->depth > 0 && (may_nest != Py_True || self->dispatcher != thread)) return Py_NewRef(Py_False);
  return dispatch(self, thread) ? Py_NewRef(Py_True) : NULL;
}

static PyObject* mailbox_attach(Mailbox* self, PyObject* address) {
  self->producer = PyLong_AsVoidPtr(address);
  return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

static PyObject* mailbox_detach(Mailbox* self, PyObject* Py_UNUSED(argument)) {
  self->producer = NULL;
  self->read_end = -1;
  return Py_NewRef(Py_None);
}

static PyObject* fork_count(PyObject* Py_UNUSED(module), PyObject* Py_UNUSED(argument)) {
  return PyLong_FromUnsignedLong(forks);
}

bool add_mailbox(PyObject* module) {
  static PyMethodDef methods[] = {{"dispatch", METHOD(mailbox_dispatch), METH_O, NULL},
                                  {"attach", METHOD(mailbox_attach), METH_O, NULL},
                                  {"detach", METHOD(mailbox_detach), METH_NOARGS, NULL},
                                  {0}};
  static PyType_Slot slots[] = {{Py_tp_new, mailbox_new}, {Py_tp_dealloc, mailbox_free}, {Py_tp_methods, methods}, {0}};
  static PyType_Spec mailbox = {"klamm._native.Mailbox", sizeof(Mailbox), 0, FINAL_TYPE, slots};
  static PyMethodDef functions[] = {{"fork_count", fork_count, METH_NOARGS, NULL}, {0}};
  /* Unlike os.register_at_fork(), this also sees servers that fork in C, such as uWSGI. */
  if (pthread_atfork(NULL, NULL, count_fork) != 0) return PyErr_NoMemory() != NULL;
  return (set_result = PyUnicode_InternFromString("set_result")) != NULL &&
         (get_ident = PyUnicode_InternFromString("get_ident")) != NULL &&
         (threading = PyImport_ImportModule("threading")) != NULL &&
         (mailbox_type = add_type(module, &mailbox)) != NULL && PyModule_AddFunctions(module, functions) == 0 &&
         add_address(module, "on_delivery", on_delivery) && add_address(module, "on_log", on_log);
}
