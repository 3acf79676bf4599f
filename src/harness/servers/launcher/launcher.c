// Starts a server under a seccomp filter, which reports some system calls of all its processes before the
// kernel executes them. launcher.ts chooses the arguments (docs/internals/decisions/023-one-launcher.md).
//
//   launcher [-r FROM:TO]... [-a ADDRESS]... [-c CONNECTIONS] [-d DATA -l LOGS -p PROBLEM] -- [SERVER...]
//
//   guard ──► supervisor ──► server ──► its children
//
// The guard stands for the server, and exits with its status. The supervisor handles the calls for as long as
// any process of the server is left. If one of the two is killed, the other kills all these processes.
// Without SERVER, the launcher only checks that it can work on this machine.

#include "launcher.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#if defined(__x86_64__)
#define ARCHITECTURE AUDIT_ARCH_X86_64
#elif defined(__aarch64__) && defined(__AARCH64EL__)
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#else
#error the launcher supports only x86-64 and ARM64
#endif

// Linux 5.19: a signal does not interrupt a call that the launcher has begun to handle.
#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif
// Linux 6.6: the server and the launcher wake each other on the same core, which is much faster.
#ifndef SECCOMP_IOCTL_NOTIF_SET_FLAGS
#define SECCOMP_IOCTL_NOTIF_SET_FLAGS SECCOMP_IOW(4, __u64)
#define SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP 1UL
#endif

// On x86-64, the calls of the x32 interface have numbers from here on.
enum { FOREIGN_NUMBER_MIN = 0x40000000, EXIT_LAUNCHER = 125 };

static struct sock_filter rules[512];
static unsigned short rule_count;
static bool has_redirections;
static bool has_undo_logs;
static int listener;
static sem_t has_listener;
static sigset_t server_signal_mask;

void fail(const char *what) {
  dprintf(STDERR_FILENO, "dsys launcher: %s: %s (errno %d)\n", what, strerror(errno), errno);
  _exit(EXIT_LAUNCHER);
}

ssize_t read_memory(pid_t thread, uint64_t address, void *buffer, size_t size) {
  struct iovec here = {buffer, size};
  struct iovec there = {(void *)address, size};
  return process_vm_readv(thread, &here, 1, &there, 1, 0);
}

bool read_proc(pid_t thread, const char *name, char *text, size_t size) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", thread, name);
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  ssize_t length = read(file, text, size - 1);
  close(file);
  if (length >= 0) text[length] = '\0';
  return length >= 0;
}

// The filter.

static void add_statement(uint16_t code, uint32_t value) {
  rules[rule_count++] = (struct sock_filter)BPF_STMT(code, value);
}

static void add_load(size_t offset) { add_statement(BPF_LD | BPF_W | BPF_ABS, offset); }

// Compares the loaded word with `value`, and skips a number of rules that depends on the result.
static void add_jump(uint16_t comparison, uint32_t value, uint8_t if_true, uint8_t if_false) {
  rules[rule_count++] = (struct sock_filter)BPF_JUMP(BPF_JMP | comparison, value, if_true, if_false);
}

void select_calls(Selector selector) {
  add_load(offsetof(struct seccomp_data, nr));
  add_jump(BPF_JEQ, selector.number, 0, 4);
  add_load(offsetof(struct seccomp_data, args) + selector.argument * sizeof(uint64_t));
  add_statement(BPF_ALU | BPF_AND, selector.mask);
  add_jump(BPF_JEQ, selector.value, 0, 1);
  add_statement(BPF_RET, SECCOMP_RET_USER_NOTIF);
}

// A 32-bit program has other numbers for its calls, so it could sync a file unnoticed.
static void select_foreign_calls(void) {
  add_load(offsetof(struct seccomp_data, arch));
  add_jump(BPF_JEQ, ARCHITECTURE, 0, 2);
  add_load(offsetof(struct seccomp_data, nr));
  add_jump(BPF_JGE, FOREIGN_NUMBER_MIN, 0, 1);
  add_statement(BPF_RET, SECCOMP_RET_USER_NOTIF);
}

// The filter applies to the calling thread and the processes that it starts, but not to other threads.
static void install_filter(void) {
  add_statement(BPF_RET, SECCOMP_RET_ALLOW);
  // The filter is no sandbox, so it need not turn on the slow defenses against speculative execution.
  unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
                        SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) fail("prctl");
  listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &(struct sock_fprog){rule_count, rules});
  if (listener < 0) fail("seccomp");
  sem_post(&has_listener);
}

static void handle_call(const Call *call, Response *response) {
  bool is_native = call->data.arch == ARCHITECTURE && call->data.nr < FOREIGN_NUMBER_MIN;
  if (is_native && call->data.nr == SYS_connect) on_connect(call, response);
  else if (is_native && call->data.nr == SYS_listen) on_listen(call);
  else if (is_native) on_file_call(call, response);
  else if (has_undo_logs) {
    errno = ENOEXEC;
    give_up("follow a 32-bit program");
  }
}

static void *handle_calls(void *unused) {
  while (sem_wait(&has_listener) != 0) continue;
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SET_FLAGS, SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP);
  for (;;) {
    Call call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
      // ENOENT means that the caller was interrupted or killed meanwhile.
      if (errno == EINTR || errno == ENOENT) continue;
      fail("receive a system call");
    }
    Response response = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    handle_call(&call, &response);
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
  }
  return unused;
}

// The processes.

static void kill_children(void) {
  DIR *processes = opendir("/proc");
  if (processes == NULL) fail("/proc");
  for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
    pid_t pid = atoi(entry->d_name);
    char stat[256];
    // The parent comes after the name of the program, which may contain parentheses, and the state.
    char *name_end = pid > 0 && read_proc(pid, "stat", stat, sizeof stat) ? strrchr(stat, ')') : NULL;
    if (name_end != NULL && atoi(name_end + 4) == getpid()) kill(pid, SIGKILL);
  }
  closedir(processes);
}

// This process adopts the children of each process that it kills, so the loop reaches all descendants.
static _Noreturn void kill_descendants_and_exit(void) {
  do kill_children();
  while (wait(NULL) > 0);
  _exit(128 + SIGKILL);
}

static pid_t start_child(int signal_at_death_of_parent) {
  pid_t parent = getpid();
  if (prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0) fail("prctl");
  pid_t child = fork();
  if (child < 0) fail("fork");
  if (child > 0) return child;
  prctl(PR_SET_PDEATHSIG, signal_at_death_of_parent, 0, 0, 0);
  if (getppid() != parent) _exit(128 + SIGKILL);
  return 0;
}

static _Noreturn void execute(char **command) {
  sigprocmask(SIG_SETMASK, &server_signal_mask, NULL);
  execvp(command[0], command);
  // The prefix and the exit codes are those of the shell that starts a server without the launcher.
  int status = errno == ENOENT ? 127 : 126;
  dprintf(STDERR_FILENO, "dsys: %s: %s\n", command[0], strerror(errno));
  _exit(status);
}

// Tries on a child what the handlers do with the server, because a container may forbid that.
static void check_access(pid_t child) {
  char text[32];
  if (!read_proc(child, "syscall", text, sizeof text)) fail("/proc/PID/syscall");
  if (read_memory(child, (uint64_t)text, text, 1) != 1) fail("process_vm_readv");
  if (has_redirections && copy_descriptor(child, STDERR_FILENO) < 0) fail("pidfd_getfd");
}

static void report_status(int status_pipe, unsigned char status) {
  if (write(status_pipe, &status, 1) != 1) kill_descendants_and_exit();
}

static _Noreturn void supervise(char **command, pid_t guard, int status_pipe) {
  pthread_t handler;
  sem_init(&has_listener, 0, 0);
  if ((errno = pthread_create(&handler, NULL, handle_calls, NULL)) != 0) fail("pthread_create");
  install_filter();
  pid_t server = start_child(SIGKILL);
  if (server == 0 && command[0] != NULL) execute(command);
  while (server == 0) pause();
  if (command[0] == NULL) {
    check_access(server);
    report_status(status_pipe, 0);
    kill_descendants_and_exit();
  }
  sigset_t child_signal;
  sigemptyset(&child_signal);
  sigaddset(&child_signal, SIGCHLD);
  for (;; sigwaitinfo(&child_signal, NULL)) {
    if (server != 0 && getppid() != guard) kill_descendants_and_exit();
    int status;
    pid_t ended;
    while ((ended = waitpid(-1, &status, WNOHANG)) > 0) {
      if (ended != server) continue;
      report_status(status_pipe, WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
      server = 0;
    }
    if (ended < 0) _exit(0);
  }
}

static void read_options(int count, char **words) {
  const char *data = NULL;
  const char *logs = NULL;
  const char *problem_file = NULL;
  bool has_refusals = false;
  for (int option; (option = getopt(count, words, "+r:a:c:d:l:p:")) != -1;) {
    uint16_t from;
    uint16_t to;
    if (option == 'd') data = optarg;
    else if (option == 'l') logs = optarg;
    else if (option == 'p') problem_file = optarg;
    else if (option == 'c') log_connections(optarg);
    else if (option == 'a') {
      allow_address(optarg);
      has_refusals = true;
    } else if (option == 'r' && sscanf(optarg, "%hu:%hu", &from, &to) == 2) {
      add_redirection(from, to);
      has_redirections = true;
    } else {
      errno = EINVAL;
      fail("arguments");
    }
  }
  if (has_redirections || has_refusals) select_calls((Selector){.number = SYS_connect});
  if (has_refusals) select_calls((Selector){.number = SYS_listen});
  has_undo_logs = data != NULL && logs != NULL && problem_file != NULL;
  if (!has_undo_logs) return;
  select_foreign_calls();
  start_undo_logs(data, logs, problem_file);
}

int main(int count, char **words) {
  // dsys sends each signal to all processes of a node, so the launcher neither needs nor forwards any.
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &server_signal_mask);
  read_options(count, words);
  int status_pipe[2];
  if (pipe2(status_pipe, O_CLOEXEC) != 0) fail("pipe");
  pid_t guard = getpid();
  // The death of the guard wakes the supervisor as the death of a child does.
  if (start_child(SIGCHLD) == 0) {
    close(status_pipe[0]);
    supervise(words + optind, guard, status_pipe[1]);
  }
  close(status_pipe[1]);
  unsigned char status;
  if (read(status_pipe[0], &status, 1) == 1) _exit(status);
  kill_descendants_and_exit();
}
