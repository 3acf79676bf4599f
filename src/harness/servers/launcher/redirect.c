// Connects the server's TCP sockets to other ports than it has asked for. The launcher makes the call on a
// copy of the descriptor, so the server's memory is never changed. If that is not possible, the call goes
// ahead as it is, and dsys reports the connection as a bypass of the proxy.

#include "launcher.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

typedef union {
  struct sockaddr any;
  struct sockaddr_in v4;
  struct sockaddr_in6 v6;
  struct sockaddr_storage space;
} Address;

// The new port for each port, or 0.
static uint16_t redirections[UINT16_MAX + 1];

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

static bool is_tcp(int socket) {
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

void on_connect(const Call *call, Response *response) {
  Address wanted = {.space = {0}};
  socklen_t size = call->data.args[2];
  if (size > sizeof wanted || read_memory(call->pid, call->data.args[1], &wanted, size) != size) return;
  sa_family_t family = wanted.any.sa_family;
  uint16_t port = family == AF_INET || family == AF_INET6 ? redirections[ntohs(*port_of(&wanted))] : 0;
  int socket = port != 0 && is_local(wanted) ? copy_descriptor(call->pid, call->data.args[0]) : -1;
  if (socket < 0) return;
  if (is_tcp(socket)) {
    response->flags = 0;
    response->error = connect_to_proxy(socket, family, port) == 0 ? 0 : -errno;
  }
  close(socket);
}
