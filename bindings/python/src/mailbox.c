/* Carries log lines and delivery reports from a client's I/O thread, which never takes the GIL, to Python. */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "native.h"

enum {
  MAX_LINES = 1000,    /* an idle application must not collect lines without limit */
  MAX_BACKLOG = 100000 /* other threads' sends wait if so many callbacks are due */
};

/* klamm.RecordMetadata. A send creates it and the I/O thread fills it in, so no report can be lost for lack of memory.
 */
typedef struct Report {
  PyObject ob_base;
  PyObject* topic;
  PyObject* receiver;
  struct Report* next;
  long long offset, timestamp;
  Failure failure;
  int partition;
} Report;

typedef struct Line {
  struct Line* next;
  int level;
  char text[];
} Line;

typedef struct {
  Report *first, *last;
  Line *first_line, *last_line;
  Py_ssize_t reports, lines; /* `lines` includes those that were dropped */
  Py_ssize_t failed;         /* records without a receiver */
  Failure first_failure;
} Mail;

struct Mailbox {
  PyObject ob_base;
  /* Guarded by the GIL. */
  PyObject* owner;
  klamm_producer_t* producer;
  Mail taken;
  unsigned long dispatcher; /* the thread that runs callbacks, or 0 */
  unsigned forks;
  int read_end, write_end; /* the pipe holds one byte while has_mail is set */
  atomic_bool has_mail;
  char padding[64]; /* each send reads the fields above, and each report writes those below */
  pthread_mutex_t mutex;
  Mail posted;
};

PyTypeObject* mailbox_type;
static PyTypeObject* report_type;
static PyObject* set_result;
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
  return failure;
}

static void on_delivery(const klamm_delivery_t* delivery, void* mailbox) {
  Report* report = delivery->user;
  if (report == NULL && delivery->error == NULL) return;
  Mailbox* self = mailbox;
  Mail* mail = &self->posted;
  pthread_mutex_lock(&self->mutex);
  if (report != NULL) {
    report->offset = delivery->offset;
    report->timestamp = delivery->timestamp;
    report->partition = delivery->partition;
    if (delivery->error != NULL) report->failure = copy_failure(delivery->error);
    *(mail->first != NULL ? &mail->last->next : &mail->first) = report;
    mail->last = report;
    mail->reports++;
  } else if (mail->failed++ == 0) {
    mail->first_failure = copy_failure(delivery->error);
  }
  signal_and_unlock(self);
}

static void on_log(int32_t level, const char* text, void* mailbox) {
  Mailbox* self = mailbox;
  if (self->forks != forks) return;
  Mail* mail = &self->posted;
  pthread_mutex_lock(&self->mutex);
  Line* line = mail->lines++ < MAX_LINES ? calloc(1, sizeof *line + strlen(text) + 1) : NULL;
  if (line != NULL) {
    line->level = level;
    strcpy(line->text, text);
    *(mail->first_line != NULL ? &mail->last_line->next : &mail->first_line) = line;
    mail->last_line = line;
  }
  signal_and_unlock(self);
}

/* ---- With the GIL. Functions that return bool return false after setting an exception. ---- */

static bool discard(PyObject* result) {
  Py_XDECREF(result);
  return result != NULL;
}

static bool is_empty(const Mail* mail) { return mail->first == NULL && mail->lines == 0 && mail->failed == 0; }

static bool resolve_future(Mailbox* self, Report* report, PyObject* error) {
  PyObject* future = report->receiver;
  const bool fails = error != Py_None;
  const bool is_set = discard(fails ? PyObject_CallMethod(future, "set_exception", "(O)", error)
                                    : PyObject_CallMethodObjArgs(future, set_result, report, NULL));
  if (!is_set && !PyErr_ExceptionMatches(PyExc_Exception)) return false;
  if (!is_set) PyErr_Clear(); /* the future was cancelled, or its loop is closed */
  if (!fails || (is_set && Py_REFCNT(future) > 1)) return true;
  /* Nobody can see the failure. The owner reports it, so asyncio need not log each such future. */
  if (is_set && !discard(PyObject_CallMethod(future, "exception", NULL))) return false;
  return discard(PyObject_CallMethod(self->owner, "on_failed_records", "iO", 1, error));
}

static bool run_callback(Mailbox* self, Report* report, PyObject* error) {
  if (discard(PyObject_CallFunctionObjArgs(report->receiver, report, error, NULL))) return true;
  return discard(PyObject_CallMethod(self->owner, "on_callback_error", "NO", take_exception(), error));
}

static bool dispatch_report(Mailbox* self) {
  Report* report = (Report*)Py_NewRef((PyObject*)self->taken.first);
  PyObject* error = report->failure.code != KLAMM_OK ? exception_of(report->failure) : Py_NewRef(Py_None);
  bool ok = error != NULL;
  if (ok && self->taken.first == report) { /* a signal handler may have flushed meanwhile */
    self->taken.first = report->next;
    ok = (PyCallable_Check(report->receiver) ? run_callback : resolve_future)(self, report, error);
    Py_CLEAR(report->receiver);
    Py_DECREF((PyObject*)report);
  }
  Py_XDECREF(error);
  Py_DECREF((PyObject*)report);
  return ok;
}

static bool dispatch_line(Mailbox* self) {
  Line* line = self->taken.first_line;
  const int level = line != NULL ? line->level : KLAMM_LOG_WARN;
  PyObject* text = line != NULL
                       ? text_of(line->text)
                       : PyUnicode_FromFormat("dropped %zd log lines while the client was idle", self->taken.lines);
  self->taken.lines = line != NULL ? self->taken.lines - 1 : 0;
  if (line != NULL) self->taken.first_line = line->next;
  free(line);
  return discard(PyObject_CallMethod(self->owner, "on_log", "iN", level, text));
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
  while (ok && !is_empty(&self->taken) && self->forks == forks) {
    ok = self->taken.failed > 0  ? dispatch_failures(self)
         : self->taken.lines > 0 ? dispatch_line(self)
                                 : dispatch_report(self);
  }
  return ok;
}

static bool dispatch(Mailbox* self) {
  const unsigned long outer = self->dispatcher;
  self->dispatcher = PyThread_get_thread_ident();
  bool ok = dispatch_taken(self); /* what an exception has left */
  if (ok && self->has_mail && self->forks == forks) {
    char byte;
    pthread_mutex_lock(&self->mutex);
    self->taken = self->posted;
    self->posted = (Mail){0};
    self->has_mail = read(self->read_end, &byte, 1) != 1;
    pthread_mutex_unlock(&self->mutex);
    ok = dispatch_taken(self);
  }
  self->dispatcher = outer;
  return ok;
}

int mailbox_prepare_send(Mailbox* self) {
  if (self->forks != forks) return 0;
  if (!atomic_load_explicit(&self->has_mail, memory_order_relaxed)) return 1;
  if (self->dispatcher == 0) return dispatch(self) ? 1 : -1;
  pthread_mutex_lock(&self->mutex);
  const bool has_room = self->posted.reports < MAX_BACKLOG;
  pthread_mutex_unlock(&self->mutex);
  return has_room || self->dispatcher == PyThread_get_thread_ident();
}

int mailbox_send(Mailbox* self, klamm_producer_record_t* record, PyObject* topic, PyObject* receiver) {
  if (self->producer == NULL) return 0;
  if (receiver != Py_None) {
    Report* report = record->user = PyObject_New(Report, report_type);
    if (report == NULL) return -1;
    *report = (Report){report->ob_base, .topic = Py_NewRef(topic), .receiver = Py_NewRef(receiver)};
  }
  klamm_error_t* error = NULL;
  const int32_t code = klamm_producer_try_send(self->producer, record, 1, NULL, &error);
  if (code == KLAMM_OK) return 1;
  Py_XDECREF((PyObject*)record->user);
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

static void free_lines(Line* line) {
  for (Line* next; line != NULL; line = next) next = line->next, free(line);
}

/* A client dispatches all reports before it releases its mailbox. */
static void mailbox_free(Mailbox* self) {
  if (self->forks == forks) {
    free_lines(self->taken.first_line);
    free_lines(self->posted.first_line);
    pthread_mutex_destroy(&self->mutex);
  }
  Py_DECREF(self->owner);
  free_object(self);
}

static PyObject* mailbox_dispatch(Mailbox* self, PyObject* may_nest) {
  if (self->dispatcher != 0 && (may_nest != Py_True || self->dispatcher != PyThread_get_thread_ident()))
    return Py_NewRef(Py_False);
  return dispatch(self) ? Py_NewRef(Py_True) : NULL;
}

static PyObject* mailbox_attach(Mailbox* self, PyObject* address) {
  self->producer = PyLong_AsVoidPtr(address);
  return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

static PyObject* fork_count(PyObject* Py_UNUSED(module), PyObject* Py_UNUSED(argument)) {
  return PyLong_FromUnsignedLong(forks);
}

static void report_free(Report* self) {
  Py_DECREF(self->topic);
  Py_XDECREF(self->receiver);
  free((char*)self->failure.message);
  free_object(self);
}

static PyObject* report_repr(Report* self) {
  return PyUnicode_FromFormat("RecordMetadata(topic=%R, partition=%d, offset=%lld, timestamp=%lld)", self->topic,
                              self->partition, self->offset, self->timestamp);
}

bool add_mailbox(PyObject* module) {
  static PyMemberDef members[] = {
      {"topic", T_OBJECT_EX, offsetof(Report, topic), READONLY, NULL},
      {"partition", T_INT, offsetof(Report, partition), READONLY, "-1 if the record failed before it had one."},
      {"offset", T_LONGLONG, offsetof(Report, offset), READONLY, "-1 with acks=0, or if it is unknown."},
      {"timestamp", T_LONGLONG, offsetof(Report, timestamp), READONLY, "Milliseconds since the Unix epoch."},
      {0}};
  static PyType_Slot report_slots[] = {{Py_tp_doc, "Where a record was stored."},
                                       {Py_tp_dealloc, report_free},
                                       {Py_tp_repr, report_repr},
                                       {Py_tp_members, members},
                                       {0}};
  static PyType_Spec report = {"klamm.RecordMetadata", sizeof(Report), 0, INTERNAL_TYPE, report_slots};
  static PyMethodDef methods[] = {
      {"dispatch", METHOD(mailbox_dispatch), METH_O, NULL}, {"attach", METHOD(mailbox_attach), METH_O, NULL}, {0}};
  static PyType_Slot slots[] = {{Py_tp_new, mailbox_new}, {Py_tp_dealloc, mailbox_free}, {Py_tp_methods, methods}, {0}};
  static PyType_Spec mailbox = {"klamm._native.Mailbox", sizeof(Mailbox), 0, FINAL_TYPE, slots};
  static PyMethodDef functions[] = {{"fork_count", fork_count, METH_NOARGS, NULL}, {0}};
  /* Unlike os.register_at_fork(), this also sees servers that fork in C, such as uWSGI. */
  if (pthread_atfork(NULL, NULL, count_fork) != 0) return PyErr_NoMemory() != NULL;
  return (set_result = PyUnicode_InternFromString("set_result")) != NULL &&
         (report_type = add_type(module, &report)) != NULL && (mailbox_type = add_type(module, &mailbox)) != NULL &&
         PyModule_AddFunctions(module, functions) == 0 && add_address(module, "on_delivery", on_delivery) &&
         add_address(module, "on_log", on_log);
}
