// Makes the system calls that calls.ts sends, one on each line, and prints their results. A line has a name and
// up to six arguments: a number, `s:TEXT`, `p:NUMBER` (a pointer to it), `b:BYTE:LENGTH` (a buffer), or
// `v:BYTE:LENGTH` (the same as a vector of two parts). After `&`, a new thread makes the call.
//
// With arguments, `calls NAME ERRNO PROGRAM...` runs the program on a system that refuses the call.

#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define CALL(name) {#name, SYS_##name}
enum { STORE = -1 };

static const struct {
  const char *name;
  long number;
} calls[] = {
    CALL(openat),    CALL(openat2),  CALL(close),     CALL(lseek),     CALL(write),
    CALL(pwrite64),  CALL(writev),   CALL(pwritev),   CALL(pwritev2),  CALL(fsync),
    CALL(fdatasync), CALL(sync),     CALL(syncfs),    CALL(truncate),  CALL(sync_file_range),
    CALL(ftruncate), CALL(sendfile), CALL(fallocate), CALL(splice),    CALL(copy_file_range),
    CALL(mmap),      CALL(mprotect), CALL(msync),     CALL(unlinkat),  CALL(renameat2),
    CALL(socket),
    CALL(linkat),    CALL(prctl),    CALL(io_setup),  CALL(getpid),    CALL(io_uring_setup),
    CALL(seccomp),   CALL(fchmod),   CALL(pidfd_getfd), CALL(process_vm_readv), {"store", STORE},
};

static long number_of(const char *name) {
  for (size_t at = 0; at < sizeof calls / sizeof *calls; at++)
    if (strcmp(calls[at].name, name) == 0) return calls[at].number;
  abort();
}

static long parse_argument(char *word) {
  if (word[1] != ':') return atol(word);
  if (word[0] == 's') return (long)(word + 2);
  char *rest;
  long value = strtol(word + 2, &rest, 10);
  // The zeros after the number make it a whole `struct open_how`.
  if (word[0] == 'p') return (long)memcpy(calloc(3, sizeof value), &value, sizeof value);
  size_t length = atol(rest + 1);
  char *bytes = memset(malloc(length + 1), value, length);
  if (word[0] == 'b') return (long)bytes;
  struct iovec parts[] = {{bytes, length / 3}, {bytes + length / 3, length - length / 3}};
  return (long)memcpy(malloc(sizeof parts), parts, sizeof parts);
}

static void print_result(long result) {
  printf("%ld\n", result < 0 ? -errno : result);
  fflush(stdout);
}

static void *make_call(void *line) {
  char *rest;
  char *word = strtok_r(line, " \n", &rest);
  if (strcmp(word, "&") == 0) {
    print_result(syscall(SYS_gettid));
    word = strtok_r(NULL, " \n", &rest);
  }
  long number = number_of(word);
  long args[6] = {0};
  for (int at = 0; (word = strtok_r(NULL, " \n", &rest)) != NULL; at++) args[at] = parse_argument(word);
  if (number == STORE) print_result((long)memset((void *)args[0], args[1], args[2]));
  else print_result(syscall(number, args[0], args[1], args[2], args[3], args[4], args[5]));
  return NULL;
}

static int run_without(const char *name, int error, char **command) {
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ, number_of(name), 0, 1),
      BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | error),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
  };
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, rules});
  return execvp(command[0], command);
}

int main(int count, char **words) {
  if (count > 3) return run_without(words[1], atoi(words[2]), words + 3);
  for (char line[8192]; fgets(line, sizeof line, stdin) != NULL;) {
    pthread_t thread;
    if (line[0] == '&') pthread_create(&thread, NULL, make_call, strdup(line));
    else make_call(line);
  }
  return 0;
}
