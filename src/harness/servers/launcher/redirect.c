// Connects the server's TCP sockets to other ports than it has asked for. The launcher makes the call on a
// copy of the descriptor, so the server's memory is never changed. If that is not possible, the call goes
// ahead as it is, and dsys reports the connection as a bypass of the proxy.
//
// With a list of allowed addresses, it also refuses connections to all others, except those at which the
// server listens. That prevents accidents; it is no sandbox.

#include "launcher.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

typedef union {
  struct sockaddr any;
  struct sockaddr_in v4;
  struct sockaddr_in6 v6;
  struct sockaddr_un local;
  struct sockaddr_storage space;
} Address;

// The new port for each port, or 0.
static uint16_t redirections[UINT16_MAX + 1];

typedef struct Pattern {
  struct Pattern *next;
  char text[];
} Pattern;

static Pattern *allowed;
// Each refused address is reported once.
static Pattern *reported;
static int connection_log = -1;

void add_redirection(uint16_t from, uint16_t to) { redirections[from] = to; }

int copy_descriptor(pid_t thread, int descriptor) {
  char status[512];
  char *line = read_proc(thread, "status", status, sizeof status) ? strstr(status, "\nTgid:") : NULL;
  int process = line == NULL ? -1 : syscall(SYS_pidfd_open, atoi(line + strlen("\nTgid:")), 0);
  if (process < 0) return -1;
  int copy = syscall(SYS_pidfd_getfd, process, descriptor, 0);
  close(process);
  return copy;
}

// The port is at the same place in the addresses of both families.
static in_port_t *port_of(Address *address) { return &address->v4.sin_port; }

// Only an address of this machine can be bound. Another machine may use the same port for something else.
static bool is_local(Address address) {
  *port_of(&address) = 0;
  int probe = socket(address.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  bool is_bound = bind(probe, &address.any, sizeof address) == 0;
  close(probe);
  return is_bound;
}

static bool is_stream(int socket) {
  int type = 0;
  socklen_t size = sizeof type;
  return getsockopt(socket, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_STREAM;
}

// The proxy listens only at 127.0.0.1, which an IPv6 socket reaches through a mapped address.
static int connect_to_proxy(int socket, sa_family_t family, uint16_t port) {
  Address proxy = {.space.ss_family = family};
  *port_of(&proxy) = htons(port);
  if (family == AF_INET) proxy.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  else {
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &proxy.v6.sin6_addr);
    setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
  }
  return connect(socket, &proxy.any, sizeof proxy);
}

static void add_pattern(Pattern **list, const char *text) {
  Pattern *pattern = malloc(sizeof *pattern + strlen(text) + 1);
  if (pattern == NULL) fail("malloc");
  strcpy(pattern->text, text);
  pattern->next = *list;
  *list = pattern;
}

static bool is_listed(const Pattern *list, const char *name) {
  while (list != NULL && strcmp(list->text, name) != 0 && fnmatch(list->text, name, 0) != 0) list = list->next;
  return list != NULL;
}

void allow_address(const char *pattern) { add_pattern(&allowed, pattern); }

void log_connections(const char *path) {
  if ((connection_log = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)) < 0) fail(path);
}

// Returns a name such as localhost:5432, 192.0.2.1:443 or a path. NULL for the families of the kernel.
static const char *name_of(Address address) {
  static char name[sizeof address + 16];
  char host[INET6_ADDRSTRLEN] = "localhost";
  sa_family_t family = address.any.sa_family;
  const char *path = address.local.sun_path;
  if (family == AF_UNIX) {
    // An abstract name begins with a zero byte.
    snprintf(name, sizeof name, "%s%s", path[0] == '\0' ? "@" : "", path + (path[0] == '\0'));
    return name;
  }
  if (family != AF_INET && family != AF_INET6) return NULL;
  struct in6_addr *v6 = &address.v6.sin6_addr;
  if (!is_local(address)) {
    if (family == AF_INET) inet_ntop(AF_INET, &address.v4.sin_addr, host, sizeof host);
    else if (IN6_IS_ADDR_V4MAPPED(v6)) inet_ntop(AF_INET, v6->s6_addr + 12, host, sizeof host);
    else inet_ntop(AF_INET6, v6, host, sizeof host);
  }
  snprintf(name, sizeof name, "%s:%d", host, ntohs(*port_of(&address)));
  return name;
}

void on_listen(const Call *call) {
  Address own = {.space = {0}};
  int socket = copy_descriptor(call->pid, call->data.args[0]);
  if (socket < 0) return;
  const char *name = getsockname(socket, &own.any, &(socklen_t){sizeof own}) == 0 ? name_of(own) : NULL;
  if (name != NULL && !is_listed(allowed, name)) allow_address(name);
  close(socket);
}

// `wanted` is NULL if it cannot be read. Datagrams pass, because they are needed to look up names.
static void refuse_unless_allowed(const Call *call, const Address *wanted, Response *response) {
  const char *name = wanted == NULL ? "an address that cannot be read" : name_of(*wanted);
  // Libraries try sockets that most machines do not have, and the kernel refuses those anyway.
  if (name == NULL || (name[0] == '/' && access(name, F_OK) != 0)) return;
  int socket = copy_descriptor(call->pid, call->data.args[0]);
  bool may_pass = socket >= 0 && !is_stream(socket);
  struct stat status;
  unsigned long inode = fstat(socket, &status) == 0 ? status.st_ino : 0;
  if (socket >= 0) close(socket);
  if (may_pass) return;
  bool is_allowed = is_listed(allowed, name);
  const char *outcome = is_allowed ? "allowed" : "refused";
  if (connection_log >= 0) dprintf(connection_log, "%s %lu %s\n", outcome, inode, name);
  if (is_allowed) return;
  response->flags = 0;
  response->error = -ECONNREFUSED;
  if (is_listed(reported, name)) return;
  add_pattern(&reported, name);
  dprintf(STDERR_FILENO, "dsys launcher: refused a connection to %s\n", name);
}

void on_connect(const Call *call, Response *response) {
  Address wanted = {.space = {0}};
  socklen_t size = call->data.args[2];
  if (size > sizeof wanted) return;
  bool is_read = read_memory(call->pid, call->data.args[1], &wanted, size) == size;
  if (!is_read && errno == ESRCH) return;
  if (allowed != NULL) refuse_unless_allowed(call, is_read ? &wanted : NULL, response);
  if (!is_read || response->error != 0) return;
  sa_family_t family = wanted.any.sa_family;
  uint16_t port = family == AF_INET || family == AF_INET6 ? redirections[ntohs(*port_of(&wanted))] : 0;
  int socket = port != 0 && is_local(wanted) ? copy_descriptor(call->pid, call->data.args[0]) : -1;
  if (socket < 0) return;
  if (is_stream(socket)) {
    response->flags = 0;
    response->error = connect_to_proxy(socket, family, port) == 0 ? 0 : -errno;
  }
  close(socket);
}
