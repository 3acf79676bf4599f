// What the parts of the launcher share. launcher.c starts the server and receives its system calls,
// redirect.c handles `connect` and `listen`, and undo-log.c handles the calls that change or sync a file.

#define _GNU_SOURCE
#include <linux/seccomp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/types.h>

// The headers of the system may be older than its kernel. These numbers are the same on all processors.
#ifndef SYS_pidfd_getfd
#define SYS_pidfd_getfd 438
#endif
#ifndef SYS_openat2
#define SYS_openat2 437
#endif

// A system call of the server. Its thread, whose id is in `pid`, waits until the launcher has responded.
typedef struct seccomp_notif Call;
typedef struct seccomp_notif_resp Response;

// Selects the calls with this number for which `(args[argument] & mask) == value`.
typedef struct {
  int number;
  int argument;
  uint32_t mask;
  uint32_t value;
} Selector;

// launcher.c

// Prints what has failed, with `errno`, and exits.
_Noreturn void fail(const char *what);
// Makes the kernel report these calls to the launcher.
void select_calls(Selector selector);
// Copies memory of the server. Returns the number of bytes, which ends at the first unmapped page, or -1.
ssize_t read_memory(pid_t thread, uint64_t address, void *buffer, size_t size);
// Reads the beginning of /proc/THREAD/NAME as a string. Returns false if that fails.
bool read_proc(pid_t thread, const char *name, char *text, size_t size);

// descriptors.c

typedef struct {
  long position;
  unsigned flags;
  int mount;
} Descriptor;

// Returns false, and sets errno, if it cannot be read.
bool read_descriptor(pid_t thread, int number, Descriptor *descriptor);
bool is_socket(const Descriptor *descriptor);
// Must be called before `is_socket`.
void find_mount_of_sockets(void);

// redirect.c

void add_redirection(uint16_t from, uint16_t to);
// After the first call, connections to all other addresses are refused.
void allow_address(const char *pattern);
// Appends a line to this file for each connection that is allowed or refused.
void log_connections(const char *path);
void on_listen(const Call *call);
void on_connect(const Call *call, Response *response);
// Returns a copy of a descriptor of the server, or -1.
int copy_descriptor(pid_t thread, int descriptor);

// undo-log.c

// Starts to keep undo logs in the directory `logs` for the files below `data`.
void start_undo_logs(const char *data, const char *logs, const char *problem_file);
void on_file_call(const Call *call, Response *response);
// Records that the undo logs can no longer be trusted, with `errno`.
void give_up(const char *what);
