// This library is preloaded into an unchanged PostgreSQL. It makes each backend wait until the simulator
// gives it a turn, so only one backend runs at a time. The turn brings the backend's input, time and signals.
// The first turn also brings its process id and its random seed. All decisions are made in TypeScript:
// backend.ts is the other side of the turns, and supervisor.ts the other side of the commands.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "lockstep.h"

static void *find(void *where, const char *name) {
  void *symbol = dlsym(where, name);
  if (symbol != NULL) return symbol;
  fprintf(stderr, "this build of PostgreSQL lacks the symbol %s\n", name);
  _exit(1);
}

void *server_symbol(const char *name) { return find(RTLD_DEFAULT, name); }

// Evaluates to the function that this library has replaced.
#define REAL(name) \
  ({ static __typeof__(&name) real; real ? real : (real = find(RTLD_NEXT, #name)); })

// The symbols of PostgreSQL that this library uses. They are the same in versions 15 to 18. They are looked
// up by name, so that no headers of the server need to be installed.
static struct {
  void (*RegisterXactCallback)(void (*)(int, void *), void *);
  uint32_t (*GetTopTransactionIdIfAny)(void);
  uint64_t (*GetXLogInsertRecPtr)(void);
  bool (*IsTransactionState)(void);
  void (*ProcessInterrupts)(void);
  void *(*BackendPidGetProc)(int);
  uintptr_t (*DirectFunctionCall1Coll)(void *, uint32_t, uintptr_t);
  void *pg_blocking_pids;
  uint32_t **my_wait_event_info;
  const char *(*pgstat_get_wait_event_type)(uint32_t);
  const char *(*pgstat_get_wait_event)(uint32_t);
} pg;

#define LOAD(name) pg.name = server_symbol(#name)

// The values of XactEvent in access/xact.h.
enum { XACT_COMMIT = 0, XACT_ABORT = 2, XACT_PRE_COMMIT = 5 };

// Simulated process ids are above all real process ids of Linux.
enum { FIRST_PID = 5000000 };

// OTHER: some other program has loaded the library, which then changes nothing. SETUP: backends run freely,
// but their clocks and random numbers are repeatable. RUN: backends take turns.
static enum { OTHER, SETUP, RUN } mode = OTHER;

// What the simulator sends to begin a turn. `length` bytes of the client follow it.
static struct {
  double now_us;
  uint64_t seed;
  int32_t pid, signals, length, is_closed;
} turn;

// The socket to the simulator, or -1 if this process does not take turns.
static int client = -1;
static int accepted = -1;
static bool is_setup_backend;
static int processor_seconds;
static int64_t now_us, alarm_us;
static uint64_t random_state;
// Whether this turn has written or locked a row, and how many rows its transaction has put into the log.
static bool has_touched_rows;
static uint32_t logged_rows;
static char *input;
static size_t input_from, input_to;
static char output[1 << 17];
static size_t output_length;

// ---- Turns ----

static void transfer(void *start, size_t count, short direction) {
  for (char *at = start; count > 0;) {
    ssize_t done = direction == POLLOUT ? write(client, at, count) : read(client, at, count);
    if (done == 0 || (done < 0 && errno != EAGAIN && errno != EINTR)) _exit(2);
    if (done < 0) poll(&(struct pollfd){client, direction, 0}, 1, -1);
    else at += done, count -= done;
  }
}

static void flush(void) {
  transfer(output, output_length, POLLOUT);
  output_length = 0;
}

// Adds a frame to the output: its type, its length, and its bytes.
static void report(char type, const void *bytes, size_t count) {
  int32_t header[] = {type, count};
  if (output_length + sizeof header + count > sizeof output) flush();
  memcpy(output + output_length, header, sizeof header);
  memcpy(output + output_length + sizeof header, bytes, count);
  output_length += sizeof header + count;
}

// Makes SIGPROF end the backend if it computes for too long before its next wait.
static void limit_processor_time(void) {
  REAL(setitimer)(ITIMER_PROF, &(struct itimerval){{0, 0}, {processor_seconds, 0}}, NULL);
}

uint64_t log_position(void) { return client < 0 ? 0 : pg.GetXLogInsertRecPtr(); }

void count_rows(uint32_t logged) {
  has_touched_rows = true;
  logged_rows += logged;
}

static void await_turn(void) {
  flush();
  transfer(&turn, sizeof turn, POLLIN);
  if (input_from == input_to) input_from = input_to = 0;
  input = realloc(input, input_to + turn.length + 1);
  if (input == NULL) abort();
  transfer(input + input_to, turn.length, POLLIN);
  input_to += turn.length;
  now_us = turn.now_us;
  has_touched_rows = false;
  limit_processor_time();
  for (int number = 1; number < 31; number++)
    if (turn.signals >> number & 1) raise(number);
}

// Returns a backend that holds the lock for which this one waits, or 0.
static int32_t find_blocker(void) {
  // An array of int4 begins with its size, the number of its dimensions, and four more words.
  int32_t *array = (int32_t *)pg.DirectFunctionCall1Coll(pg.pg_blocking_pids, 0, turn.pid);
  return array[1] == 1 && array[4] > 0 ? array[6] : 0;
}

// Ends this turn, and returns when the next one begins. `type` and `name` say what the backend waits for.
static void wait_for(const char *type, const char *name, int64_t due_us) {
  struct {
    double now_us, due_us, log_position;
    uint32_t transaction_id, has_touched_rows, is_in_transaction, blocker;
    char reason[96];
  } wait = {now_us, due_us, log_position(), pg.GetTopTransactionIdIfAny(), has_touched_rows,
            pg.IsTransactionState(), strcmp(type, "Lock") == 0 ? find_blocker() : 0, ""};
  snprintf(wait.reason, sizeof wait.reason, "%s:%s", type, name);
  report('W', &wait, sizeof wait);
  if (strcmp(type, "Client") == 0) reset_steps();
  await_turn();
}

// Runs the timeouts that have become due while the backend was stopped outside epoll_wait.
static void raise_due_alarm(void) {
  if (alarm_us == 0 || alarm_us > now_us) return;
  alarm_us = 0;
  raise(SIGALRM);
}

void offer_pause(void) {
  if (client < 0) return;
  wait_for("Step", "", 0);
  raise_due_alarm();
  pg.ProcessInterrupts();
}

void report_definition(void) {
  if (client >= 0) report('U', "", 0);
}

static void on_transaction(int event, void *unused) {
  (void)unused;
  if (event == XACT_COMMIT)
    report('C', (uint32_t[]){pg.GetTopTransactionIdIfAny(), logged_rows}, 2 * sizeof(uint32_t));
  if (event == XACT_ABORT) report('A', "", 0);
  if (event == XACT_COMMIT || event == XACT_ABORT) logged_rows = 0;
  reset_steps();
  // Let other backends run before a write is committed. Otherwise each statement would be atomic, and races
  // between single statements could not happen.
  if (event == XACT_PRE_COMMIT && pg.GetTopTransactionIdIfAny() != 0) {
    wait_for("Commit", "", 0);
    pg.ProcessInterrupts();
  }
}

static void on_backend_exit(void) {
  report('X', "", 0);
  flush();
}

// A backend does nearly all its waiting here: for its client, for a lock, or for the end of a sleep.
int epoll_wait(int set, struct epoll_event *events, int count, int ms) {
  // In a run, background processes must not wake up by themselves, because their timing would be real.
  if (ms == 0 || (client < 0 && !is_setup_backend))
    return REAL(epoll_wait)(set, events, count, mode == RUN && ms > 0 ? -1 : ms);
  int64_t due_us = ms > 0 ? now_us + ms * 1000LL : 0;
  if (alarm_us != 0 && (due_us == 0 || alarm_us < due_us)) due_us = alarm_us;
  uint32_t event = **pg.my_wait_event_info;
  if (is_setup_backend) {
    // The setup waits in real time. Its clock moves on only if the wait lasts until the deadline.
    limit_processor_time();
    int real_ms = due_us == 0 ? -1 : due_us > now_us ? (due_us - now_us) / 1000 : 0;
    int ready = REAL(epoll_wait)(set, events, count, real_ms);
    if (ready != 0) return ready;
    if (due_us > now_us) now_us = due_us;
  } else if (event == 0) wait_for("Unknown", "", due_us);
  else wait_for(pg.pgstat_get_wait_event_type(event), pg.pgstat_get_wait_event(event), due_us);
  // PostgreSQL's handler of SIGALRM runs the timeouts that are due, sets the alarm again, and makes the
  // backend check all that it waits for.
  alarm_us = 0;
  raise(SIGALRM);
  errno = EINTR;
  return -1;
}

// A backend polls for the exit of others, as in CREATE DATABASE, with sleeps of 100 ms. Its other sleeps stay
// real: they may wait for a spinlock of a background process, which takes no turns.
static bool simulate_sleep(int64_t us) {
  if (client < 0 || us != 100000) return false;
  wait_for("Timeout", "Poll", now_us + us);
  raise_due_alarm();
  return true;
}

// Version 15 sleeps with select, and later ones with nanosleep.
int select(int count, fd_set *reads, fd_set *writes, fd_set *errors, struct timeval *time) {
  if (count == 0 && time != NULL && simulate_sleep(time->tv_sec * 1000000 + time->tv_usec)) return 0;
  return REAL(select)(count, reads, writes, errors, time);
}

int nanosleep(const struct timespec *time, struct timespec *left) {
  return simulate_sleep(time->tv_sec * 1000000 + time->tv_nsec / 1000) ? 0 : REAL(nanosleep)(time, left);
}

ssize_t send(int fd, const void *bytes, size_t count, int flags) {
  if (client < 0 || fd != client) return REAL(send)(fd, bytes, count, flags);
  if (count > sizeof output / 2) count = sizeof output / 2;
  report('D', bytes, count);
  return count;
}

ssize_t recv(int fd, void *bytes, size_t count, int flags) {
  if (client < 0 || fd != client) return REAL(recv)(fd, bytes, count, flags);
  if (count > input_to - input_from) count = input_to - input_from;
  memcpy(bytes, input + input_from, count);
  input_from += count;
  if (count > 0 || turn.is_closed) return count;
  errno = EAGAIN;
  return -1;
}

int kill(pid_t pid, int number) {
  // The postmaster would pass this signal on to the backends outside their turns.
  while (client >= 0 && number == SIGHUP) wait_for("Outside", "reload", 0);
  if (client < 0 || abs(pid) < FIRST_PID) return REAL(kill)(pid, number);
  if (number == 0 && pg.BackendPidGetProc(abs(pid)) == NULL) return errno = ESRCH, -1;
  if (abs(pid) == turn.pid) return raise(number);
  if (number != 0) report('S', (int32_t[]){abs(pid), number}, 2 * sizeof(int32_t));
  return 0;
}

pid_t getpid(void) { return client < 0 ? REAL(getpid)() : turn.pid; }

// Extensions such as dblink, and COPY with PROGRAM, would reach the real machine. The simulator refuses
// these waits, so they never return.
int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t length) {
  while (client >= 0) wait_for("Outside", "connect", 0);
  return REAL(connect)(fd, address, length);
}

FILE *popen(const char *command, const char *type) {
  while (client >= 0) wait_for("Outside", "popen", 0);
  return REAL(popen)(command, type);
}

// ---- Time and randomness ----

int setitimer(__itimer_which_t which, const struct itimerval *timer, struct itimerval *old) {
  if (client < 0 && !is_setup_backend) return REAL(setitimer)(which, timer, old);
  int64_t us = timer->it_value.tv_sec * 1000000LL + timer->it_value.tv_usec;
  alarm_us = us == 0 ? 0 : now_us + us;
  return 0;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (client < 0 && (mode == OTHER || clock != CLOCK_REALTIME)) return REAL(clock_gettime)(clock, time);
  // A backend's time of day advances whenever it is read, so clock_timestamp() never repeats a value.
  if (clock == CLOCK_REALTIME && (client >= 0 || is_setup_backend)) now_us++;
  *time = (struct timespec){now_us / 1000000, now_us % 1000000 * 1000};
  return 0;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  struct timespec now;
  (void)zone;
  clock_gettime(CLOCK_REALTIME, &now);
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

// OpenSSL's generator is the source of all randomness in PostgreSQL. This replacement is splitmix64.
int RAND_bytes(unsigned char *bytes, int count) {
  if (mode == OTHER) return REAL(RAND_bytes)(bytes, count);
  for (int at = 0; at < count; at++) {
    uint64_t z = random_state += 0x9e3779b97f4a7c15;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    bytes[at] = (z ^ z >> 27) * 0x94d049bb133111eb >> 56;
  }
  return 1;
}

// Each new backend would seed OpenSSL's generator, which takes time and is of no use here.
int RAND_poll(void) { return mode == OTHER ? REAL(RAND_poll)() : 1; }
int RAND_status(void) { return mode == OTHER ? REAL(RAND_status)() : 1; }

// The extension uuid-ossp gets its UUIDs from these two functions of libuuid. See RFC 9562.
void uuid_generate_random(unsigned char uuid[16]) {
  RAND_bytes(uuid, 16);
  uuid[6] = 0x40 | (uuid[6] & 0x0f);
  uuid[8] = 0x80 | (uuid[8] & 0x3f);
}

void uuid_generate_time(unsigned char uuid[16]) {
  static uint64_t last;
  // The time counts steps of 100 ns since 1582. Each of its bytes has a fixed place in the UUID.
  static const int places[] = {3, 2, 1, 0, 5, 4, 7, 6};
  uint64_t steps = now_us * 10 + 0x01b21dd213814000;
  last = steps > last ? steps : last + 1;
  uuid_generate_random(uuid);
  for (int at = 0; at < 8; at++) uuid[places[at]] = last >> 8 * at;
  uuid[6] |= 0x10;
}

// ---- Processes ----

int accept(int fd, __SOCKADDR_ARG address, socklen_t *restrict length) {
  return accepted = REAL(accept)(fd, address, length);
}

// The server deletes its caches of the catalog when it starts. Those of the snapshot are still valid, and the
// first backend would take as long to rebuild them as for all its other work.
int unlink(const char *path) {
  return mode == RUN && client < 0 && strstr(path, "/pg_internal.init") != NULL ? 0 : REAL(unlink)(path);
}

// Marks shared memory for removal at once, so that the kernel frees it however the server ends.
void *shmat(int id, const void *address, int flags) {
  void *memory = REAL(shmat)(id, address, flags);
  if (mode != OTHER) shmctl(id, IPC_RMID, NULL);
  return memory;
}

pid_t fork(void) {
  if (mode == OTHER) return REAL(fork)();
  int connection = accepted;
  accepted = -1;
  // Each connection of the setup gets a later time and other random numbers than the one before.
  if (mode == SETUP && connection >= 0) now_us += 100000;
  pid_t child = REAL(fork)();
  if (child != 0) return child;
  if (connection >= 0 && mode == SETUP) {
    is_setup_backend = true;
    limit_processor_time();
    random_state = now_us;
  } else if (connection >= 0) {
    client = connection;
    await_turn();
    random_state = turn.seed;
    pg.RegisterXactCallback(on_transaction, NULL);
    atexit(on_backend_exit);
  }
  return 0;
}

// Keeps all processes of a server in its process group, so that one signal kills them.
pid_t setsid(void) { return mode == OTHER ? REAL(setsid)() : 0; }

// Returns 0 in the new server, and its process id in the supervisor.
static pid_t fork_server(void) {
  pid_t server = REAL(fork)();
  if (server < 0) _exit(1);
  // Both processes do this, because either may run first.
  setpgid(server, server);
  if (server == 0) prctl(PR_SET_PDEATHSIG, SIGKILL);
  return server;
}

// Ends the server, and waits until all its processes are gone. SIGINT lets it save its data first.
static void stop(pid_t server, int signal) {
  if (server > 0) REAL(kill)(signal == SIGKILL ? -server : server, signal);
  while (wait(NULL) > 0 || errno == EINTR) continue;
}

// Runs before PostgreSQL's main function, and turns the process into the supervisor. That process reads
// commands of one byte. To start a server, it forks, and the child returns from here into the main function.
// So the program is loaded and linked only once, however many runs there are.
__attribute__((constructor)) static void supervise(void) {
  const char *settings = getenv("DSYS_LOCKSTEP");
  if (settings == NULL || dlsym(RTLD_DEFAULT, "PostmasterMain") == NULL) return;
  sscanf(settings, "%" SCNd64 " %d", &now_us, &processor_seconds);
  unsetenv("LD_PRELOAD");
  LOAD(RegisterXactCallback), LOAD(GetTopTransactionIdIfAny), LOAD(IsTransactionState);
  LOAD(ProcessInterrupts), LOAD(BackendPidGetProc), LOAD(DirectFunctionCall1Coll), LOAD(pg_blocking_pids);
  LOAD(my_wait_event_info), LOAD(pgstat_get_wait_event_type), LOAD(pgstat_get_wait_event);
  LOAD(GetXLogInsertRecPtr);
  find(RTLD_NEXT, "RAND_bytes");
  watch_steps();
  // Adopt the processes of a killed server, so that `stop` can wait for them.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_t server = 0;
  for (char command; read(STDIN_FILENO, &command, 1) == 1;) {
    stop(server, command == 'f' ? SIGINT : SIGKILL);
    server = 0;
    // A zero byte in the log confirms the command, and separates the lines of two servers.
    if (write(STDERR_FILENO, "", 1) != 1) break;
    if (command != 's' && command != 'r') continue;
    mode = command == 's' ? SETUP : RUN;
    if (mode == RUN) restore_snapshot();
    if ((server = fork_server()) == 0) return;
  }
  stop(server, SIGKILL);
  _exit(0);
}
