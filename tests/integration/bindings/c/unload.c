/* A plug-in host: loads the library, makes clients, forks a child that exits, unloads the library while a client is
 * connected and a name is being looked up, goes on, and exits.
 *
 * usage: c_unload LIBKLAMM-C.so */
#define _GNU_SOURCE /* RTLD_NEXT */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <klamm.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition)                                              \
  do {                                                                \
    if (!(condition)) {                                               \
      fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition); \
      exit(1);                                                        \
    }                                                                 \
  } while (0)

static void pause_ms(long ms) {
  struct timespec time = {ms / 1000, ms % 1000 * 1000000};
  nanosleep(&time, NULL);
}

/* Overrides libc's function for the loaded library. Resolving "slow" takes half a second. */
int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** result) {
  int (*real)(const char*, const char*, const struct addrinfo*, struct addrinfo**);
  if (name != NULL && strcmp(name, "slow") == 0 && !(hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0)) {
    pause_ms(500);
    return EAI_AGAIN;
  }
  *(void**)&real = dlsym(RTLD_NEXT, "getaddrinfo");
  return real(name, service, hints, result);
}

/* Looks up a function in the loaded library. */
#define FROM(library, name) *(void**)&name##_ = dlsym(library, #name)

static klamm_producer_t* connecting_producer(void* library, const char* address) {
  int32_t (*klamm_config_set_)(klamm_config_t*, const char*, const char*, klamm_error_t**);
  int32_t (*klamm_producer_new_)(const klamm_config_t*, const klamm_producer_options_t*, klamm_producer_t**,
                                 klamm_error_t**);
  int32_t (*klamm_producer_send_)(klamm_producer_t*, const klamm_producer_record_t*, klamm_error_t**);
  klamm_config_t* (*klamm_config_new_)(void);
  void (*klamm_config_free_)(klamm_config_t*);
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = "t", .value = "v", .value_size = 1};
  klamm_producer_t* producer = NULL;
  klamm_config_t* config = NULL;
  FROM(library, klamm_config_new);
  FROM(library, klamm_config_set);
  FROM(library, klamm_config_free);
  FROM(library, klamm_producer_new);
  FROM(library, klamm_producer_send);
  config = klamm_config_new_();
  CHECK(klamm_config_set_(config, "bootstrap.servers", address, NULL) == KLAMM_OK);
  CHECK(klamm_config_set_(config, "max.block.ms", "100", NULL) == KLAMM_OK);
  CHECK(klamm_producer_new_(config, NULL, &producer, NULL) == KLAMM_OK);
  (void)klamm_producer_send_(producer, &record, NULL); /* begins to connect */
  klamm_config_free_(config);
  return producer;
}

int main(int argc, char** argv) {
  void (*klamm_producer_free_)(klamm_producer_t*);
  struct sockaddr_in address = {.sin_family = AF_INET};
  socklen_t size = sizeof address;
  struct pollfd connection = {.events = POLLIN};
  char bootstrap[64];
  int status = -1;
  pid_t child = -1;
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  void* library = argc == 2 ? dlopen(argv[1], RTLD_NOW | RTLD_LOCAL) : NULL;
  CHECK(library != NULL);
  alarm(30); /* a hang is a failure */

  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  CHECK(bind(listener, (struct sockaddr*)&address, size) == 0 && listen(listener, 5) == 0);
  CHECK(getsockname(listener, (struct sockaddr*)&address, &size) == 0);
  snprintf(bootstrap, sizeof bootstrap, "127.0.0.1:%d", ntohs(address.sin_port));
  (void)connecting_producer(library, bootstrap); /* never freed */
  connection.fd = accept(listener, NULL, NULL);
  CHECK(connection.fd >= 0);

  child = fork();
  if (child == 0) exit(0); /* runs the exit handlers of everything that is loaded */
  CHECK(waitpid(child, &status, 0) == child && status == 0);

  FROM(library, klamm_producer_free);
  klamm_producer_free_(connecting_producer(library, "slow:9092"));
  CHECK(dlclose(library) == 0);
  CHECK(poll(&connection, 1, 0) >= 0);
  pause_ms(700); /* the lookup finishes; the connected client's thread keeps running */
  puts("alive");
  return 0;
}
