// Keeps an undo log for each file of a node: its size, and the bytes that writes have replaced since it was
// last synced. undo-log.ts reads the logs, and applies them at a power cut.
//
// Every call is seen before the kernel executes it. Deleting a log keeps the file as it is, which a real disk
// may always do. So that is the response to a sync, and to every change that a log cannot describe.

#include "launcher.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

// A log is a sequence of these, each followed by `length` bytes that the file had at `offset`.
typedef struct {
  int64_t file_size;
  int64_t offset;
  int64_t length;
} Record;

// A file with a longer log is kept, as if the kernel had written it back. That limits the space of the logs.
enum { LOG_BYTES_MAX = 256 << 20, RECORD_BYTES_MAX = 64 << 10, CHANGES_MAX = 1024, VIEWS_MAX = 1024 };

// The name of a log: the device, the inode and its time of birth. It is the same for all names of a file.
typedef char Key[80];

typedef struct {
  // A path at which the launcher finds the file.
  char path[PATH_MAX + 64];
  struct statx facts;
  Key key;
} File;

// A call that changes a file without a record. Until it has returned, the bytes of the file may be outdated.
typedef struct {
  pid_t thread;
  int number;
  // Empty if the file is unknown.
  Key key;
} Change;

// A file that is open for writing, but mapped only for reading. mprotect can make such a mapping writable.
typedef struct {
  unsigned long long inode;
  Key key;
} View;

static const char sync_mark[] = "synced";
static const char delay_mark[] = "delay";
static const char outside_mark_end[] = ".outside";

static const char *data_directory;
static int logs;
static int problem;
static bool has_given_up;
static Change changes[CHANGES_MAX];
static int change_count;
static View views[VIEWS_MAX];
static int view_count;

static void keep_all(void);

void give_up(const char *what) {
  if (has_given_up) return;
  has_given_up = true;
  // This overwrites the blanks that the file was created with, so it also works on a full disk.
  if (dprintf(problem, "cannot %s: %s", what, strerror(errno)) < 0) fail(what);
  // The logs are of no use now, and the server may need their space.
  keep_all();
}

// These errors mean that the caller has died, or that its call will fail too. Others may hide a sync.
static void give_up_unless_call_fails(void) {
  if (errno != ENOENT && errno != ESRCH && errno != EFAULT) give_up("inspect a process of the server");
}

// Keeping files.

static void keep(const char *key) {
  if (unlinkat(logs, key, 0) != 0 && errno != ENOENT && errno != EISDIR) give_up("delete an undo log");
}

static void keep_all(void) {
  DIR *all = fdopendir(openat(logs, ".", O_RDONLY | O_CLOEXEC));
  if (all == NULL) return give_up("list the undo logs");
  for (struct dirent *entry; (entry = readdir(all)) != NULL;)
    if (strcmp(entry->d_name, sync_mark) != 0 && !strstr(entry->d_name, outside_mark_end))
      keep(entry->d_name);
  closedir(all);
}

// If the thread is running, it may or may not be in the call. Assuming that it is only keeps more.
static bool may_be_running(const Change *change) {
  char text[16];
  if (!read_proc(change->thread, "syscall", text, sizeof text)) return errno != ENOENT && errno != ESRCH;
  return strncmp(text, "running", strlen("running")) == 0 || atoi(text) == change->number;
}

// Is a change of this file still running? Without a key, this only forgets the changes that have ended.
static bool is_changing(const char *key) {
  for (int at = change_count - 1; at >= 0; at--) {
    Change *change = &changes[at];
    if (key != NULL && change->key[0] != '\0' && strcmp(change->key, key) != 0) continue;
    if (!may_be_running(change)) *change = changes[--change_count];
    else if (key != NULL) return true;
  }
  return false;
}

// Keeps the file, or all files if `key` is empty, with whatever is written until the call has returned.
// Otherwise the record of another thread's write could undo the call, even a write with O_DSYNC.
static void keep_during(const Call *call, const char *key) {
  if (key[0] == '\0') keep_all();
  else keep(key);
  if (change_count == CHANGES_MAX) is_changing(NULL);
  errno = EAGAIN;
  if (change_count == CHANGES_MAX) return give_up("follow so many threads");
  Change *change = &changes[change_count++];
  *change = (Change){.thread = call->pid, .number = call->data.nr};
  strcpy(change->key, key);
}

// Finding the file of a call. These functions return false if there is no such regular file.

static bool identify(File *file, int flags) {
  struct statx *facts = &file->facts;
  unsigned wanted = STATX_TYPE | STATX_INO | STATX_NLINK | STATX_SIZE | STATX_BTIME;
  if (statx(AT_FDCWD, file->path, flags, wanted, facts) != 0) return false;
  errno = ENOENT;
  if (!S_ISREG(facts->stx_mode)) return false;
  unsigned long long device = makedev(facts->stx_dev_major, facts->stx_dev_minor);
  long long birth = facts->stx_btime.tv_sec * 1000000000LL + facts->stx_btime.tv_nsec;
  snprintf(file->key, sizeof file->key, "%llu-%llu-%lld", device, (unsigned long long)facts->stx_ino, birth);
  return true;
}

static bool find_open_file(const Call *call, int argument, File *file) {
  snprintf(file->path, sizeof file->path, "/proc/%u/fd/%d", call->pid, (int)call->data.args[argument]);
  if (identify(file, 0)) return true;
  give_up_unless_call_fails();
  return false;
}

static bool starts_with(const char *text, const char *start) {
  return strncmp(text, start, strlen(start)) == 0;
}

// These paths depend on the process that uses them, so they would lead to the launcher's own descriptors.
static void translate_own_path(pid_t thread, const char *name, File *file) {
  static const char *const paths[][2] = {
      {"/dev/stdin", "fd/0"}, {"/dev/stdout", "fd/1"}, {"/dev/stderr", "fd/2"},
      {"/dev/fd/", "fd/"},    {"/proc/self/", ""},     {"/proc/thread-self/", ""},
  };
  for (size_t at = 0; at < sizeof paths / sizeof *paths; at++) {
    if (!starts_with(name, paths[at][0])) continue;
    const char *rest = name + strlen(paths[at][0]);
    snprintf(file->path, sizeof file->path, "/proc/%d/%s%s", thread, paths[at][1], rest);
  }
}

// The path is in `argument`. With `is_at`, the argument before it is the directory in which it begins.
static bool find_named_file(const Call *call, int argument, bool is_at, int flags, File *file) {
  char name[PATH_MAX] = {0};
  if (read_memory(call->pid, call->data.args[argument], name, sizeof name - 1) < 0) {
    give_up_unless_call_fails();
    return false;
  }
  int directory = is_at ? (int)call->data.args[argument - 1] : AT_FDCWD;
  size_t size = sizeof file->path;
  if (name[0] == '/') snprintf(file->path, size, "/proc/%u/root%s", call->pid, name);
  else if (directory == AT_FDCWD) snprintf(file->path, size, "/proc/%u/cwd/%s", call->pid, name);
  else snprintf(file->path, size, "/proc/%u/fd/%d/%s", call->pid, directory, name);
  translate_own_path(call->pid, name, file);
  if (identify(file, flags)) return true;
  if (errno != ENOENT && errno != ENOTDIR) keep_during(call, "");
  return false;
}

static bool find_descriptor(const Call *call, int argument, Descriptor *descriptor) {
  if (read_descriptor(call->pid, call->data.args[argument], descriptor)) return true;
  give_up_unless_call_fails();
  return false;
}

// Marks are files or links among the logs. Most of them only show what a cut has tested.

static void mark(const char *name) {
  if (mknodat(logs, name, S_IFREG | 0600, 0) != 0 && errno != EEXIST) give_up("create a mark");
}

// The size of this mark is the number of syncs. It is one hole, so it can also grow on a full disk.
static void mark_sync(void) {
  int file = openat(logs, sync_mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ftruncate(file, lseek(file, 0, SEEK_END) + 1) != 0) give_up("count a sync");
  if (file >= 0) close(file);
}

// A server that responds first and syncs a millisecond later loses data, but a cut would rarely fall between
// the two. So dsys leaves this mark shortly before a cut, and the next sync waits, as on a slow disk.
static void delay_sync_if_asked(void) {
  if (unlinkat(logs, delay_mark, 0) == 0) sleep(1);
}

// This mark says that the file has unsynced bytes, which a rename, a copy or a truncation has kept.
static const char *unsynced_mark(const File *file) {
  static char name[sizeof(Key) + 8];
  snprintf(name, sizeof name, "%s.renamed", file->key);
  return name;
}

// This mark is a link to a file that the server has written outside its directory.
static void mark_outside(const File *file) {
  char name[sizeof(Key) + sizeof outside_mark_end];
  char target[PATH_MAX] = {0};
  snprintf(name, sizeof name, "%s%s", file->key, outside_mark_end);
  if (file->facts.stx_nlink == 0 || readlink(file->path, target, sizeof target - 1) <= 0) return;
  if (symlinkat(target, logs, name) != 0 && errno != EEXIST) give_up("create a mark");
}

// Recording writes.

static bool is_node_data(const File *file) {
  char name[PATH_MAX] = {0};
  return file->facts.stx_nlink > 0 && readlink(file->path, name, sizeof name - 1) > 0 &&
         starts_with(name, data_directory);
}

// Returns the number of bytes that the call writes, or -1.
static int64_t length_of_write(const Call *call) {
  const __u64 *args = call->data.args;
  if (call->data.nr == SYS_write || call->data.nr == SYS_pwrite64) return args[2];
  static struct iovec parts[IOV_MAX];
  ssize_t size = args[2] * sizeof *parts;
  if (args[2] > IOV_MAX || read_memory(call->pid, args[1], parts, size) != size) return -1;
  uint64_t length = 0;
  for (size_t at = 0; at < args[2]; at++) length += parts[at].iov_len;
  return length;
}

// `chattr +S` makes all writes to a file synchronous.
static bool has_sync_attribute(int source) {
  int attributes = 0;
  return ioctl(source, FS_IOC_GETFLAGS, &attributes) == 0 && attributes & FS_SYNC_FL;
}

// Adds the record to the log, in pieces if it is long. Returns false if that fails.
static bool add_record(int log, int source, Record rest) {
  static char bytes[RECORD_BYTES_MAX];
  do {
    Record record = rest;
    if (record.length > RECORD_BYTES_MAX) record.length = RECORD_BYTES_MAX;
    if (pread(source, bytes, record.length, record.offset) != record.length) return false;
    struct iovec parts[] = {{&record, sizeof record}, {bytes, record.length}};
    // A short write sets no error.
    errno = ENOSPC;
    if (writev(log, parts, 2) != (ssize_t)sizeof record + record.length) {
      give_up("write an undo log");
      return false;
    }
    rest.offset += record.length;
    rest.length -= record.length;
  } while (rest.length > 0);
  return true;
}

// Returns false if the write cannot be undone, so the file must be kept.
static bool record_write(const File *file, int64_t offset, int64_t length) {
  int64_t size = file->facts.stx_size;
  int64_t replaced = offset >= size ? 0 : length < size - offset ? length : size - offset;
  // To undo an append, the size in the first record is enough.
  if (replaced == 0 && faccessat(logs, file->key, F_OK, 0) == 0) return true;
  int log = openat(logs, file->key, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (log < 0 && errno != EISDIR) give_up("create an undo log");
  if (log < 0) return false;
  // Without O_NONBLOCK, this would wait for the server if it has a lease on the file.
  int source = open(file->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  bool is_recorded = source >= 0 && !has_sync_attribute(source) &&
                     lseek(log, 0, SEEK_END) + replaced <= LOG_BYTES_MAX &&
                     add_record(log, source, (Record){size, offset, replaced});
  if (source >= 0) close(source);
  close(log);
  return is_recorded;
}

// The handlers. `argument` is the position of the descriptor or the path among the arguments of the call.

static void on_write(const Call *call, int argument) {
  File file;
  Descriptor descriptor;
  if (!find_descriptor(call, argument, &descriptor) || is_socket(&descriptor)) return;
  if (!find_open_file(call, argument, &file)) return;
  if (!is_node_data(&file)) {
    if ((int)call->data.args[argument] > STDERR_FILENO) mark_outside(&file);
    // A file outside the directory may have another name inside, now or later.
    return keep_during(call, file.key);
  }
  unsigned flags = descriptor.flags;
  int number = call->data.nr;
  int64_t given_offset = number == SYS_write || number == SYS_writev ? -1 : (int64_t)call->data.args[3];
  int64_t offset = given_offset < 0 ? descriptor.position : given_offset;
  if (flags & O_APPEND) offset = file.facts.stx_size;
  int64_t length = length_of_write(call);
  // O_SYNC includes the bit of O_DSYNC. The flags of pwritev2 can sync too, or move the write.
  bool is_plain = !(flags & (O_DSYNC | O_DIRECT)) && (number != SYS_pwritev2 || (int)call->data.args[5] == 0);
  if (!is_plain) {
    delay_sync_if_asked();
    mark_sync();
  }
  if (!is_plain || length < 0) keep_during(call, file.key);
  else if (is_changing(file.key) || !record_write(&file, offset, length)) keep(file.key);
}

static void on_sync(const Call *call, int argument) {
  File file;
  if (!find_open_file(call, argument, &file)) return;
  if (faccessat(logs, file.key, F_OK, 0) == 0) delay_sync_if_asked();
  keep(file.key);
  unlinkat(logs, unsynced_mark(&file), 0);
  if (is_node_data(&file)) mark_sync();
}

static void on_sync_all(const Call *call, int argument) {
  (void)call;
  (void)argument;
  delay_sync_if_asked();
  keep_all();
  mark_sync();
}

static void on_change(const Call *call, int argument) {
  File file;
  if (find_open_file(call, argument, &file)) keep_during(call, file.key);
}

static void on_copy(const Call *call, int argument) {
  File file;
  Descriptor descriptor;
  if (!find_open_file(call, argument, &file)) return;
  bool is_synchronous = find_descriptor(call, argument, &descriptor) && descriptor.flags & O_DSYNC;
  if (!is_synchronous) mark(unsynced_mark(&file));
  keep_during(call, file.key);
}

static void on_resize(const Call *call, int argument) {
  File file;
  if (!find_open_file(call, argument, &file)) return;
  if (call->data.args[1] > 0 && faccessat(logs, file.key, F_OK, 0) == 0) mark(unsynced_mark(&file));
  keep_during(call, file.key);
}

// Writes to memory are invisible, so a file that can be written through a mapping is kept from now on. A
// directory in the place of the log marks such a file.
static void keep_mapped(const char *key) {
  keep(key);
  if (mkdirat(logs, key, 0700) != 0 && errno != EEXIST) give_up("mark a mapped file");
}

// The launcher never sees the result of a call, so it tries the same mapping itself. Only errors that do not
// depend on the process count, such as that of MAP_SYNC on an ordinary disk.
static bool mapping_fails(const Call *call, const File *file) {
  const __u64 *args = call->data.args;
  int source = open(file->path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (source < 0) return false;
  int flags = args[3] & ~(MAP_FIXED | MAP_FIXED_NOREPLACE | MAP_POPULATE | MAP_LOCKED);
  void *address = mmap(NULL, args[1], args[2], flags, source, args[5]);
  bool fails = address == MAP_FAILED && (errno == EOPNOTSUPP || errno == EINVAL || errno == ENODEV);
  if (address != MAP_FAILED) munmap(address, args[1]);
  close(source);
  return fails;
}

// Returns false if there are too many.
static bool add_view(const File *file) {
  for (int at = 0; at < view_count; at++)
    if (strcmp(views[at].key, file->key) == 0) return true;
  if (view_count == VIEWS_MAX) return false;
  views[view_count].inode = file->facts.stx_ino;
  strcpy(views[view_count++].key, file->key);
  return true;
}

static void on_shared_mapping(const Call *call, int argument) {
  File file;
  Descriptor descriptor;
  if (call->data.args[3] & MAP_ANONYMOUS || !find_open_file(call, argument, &file)) return;
  if (find_descriptor(call, argument, &descriptor) && (descriptor.flags & O_ACCMODE) != O_RDWR) return;
  if (mapping_fails(call, &file)) return;
  if (!(call->data.args[2] & PROT_WRITE) && add_view(&file)) return;
  keep_mapped(file.key);
  if (!is_node_data(&file)) mark_outside(&file);
}

// Calls `handle` for each view in the memory whose address is in `argument`, followed by its length.
static void for_each_view(const Call *call, int argument, void (*handle)(const char *key)) {
  if (view_count == 0) return;
  char path[64];
  snprintf(path, sizeof path, "/proc/%u/maps", call->pid);
  FILE *maps = fopen(path, "re");
  if (maps == NULL) return give_up_unless_call_fails();
  const __u64 *range = call->data.args + argument;
  unsigned long long start, end, inode;
  char access[5];
  while (fscanf(maps, "%llx-%llx %4s %*s %*s %llu%*[^\n]", &start, &end, access, &inode) == 4) {
    if (start >= range[0] + range[1]) break;
    if (end <= range[0] || access[3] != 's') continue;
    for (int at = 0; at < view_count; at++)
      if (views[at].inode == inode) handle(views[at].key);
  }
  fclose(maps);
}

static void on_writable_memory(const Call *call, int argument) { for_each_view(call, argument, keep_mapped); }

static void sync_view(const char *key) {
  delay_sync_if_asked();
  keep(key);
  mark_sync();
}

// msync also syncs what `write` has changed in the mapped part of the file.
static void on_memory_sync(const Call *call, int argument) { for_each_view(call, argument, sync_view); }

// All calls that begin at a directory have their first path in the second argument.
static void on_truncate(const Call *call, int argument) {
  File file;
  if (find_named_file(call, argument, argument == 1, 0, &file)) keep_during(call, file.key);
}

// The flags of openat2 are in memory, and can change how its path is resolved.
static void on_indirect_open(const Call *call, int argument) {
  uint64_t flags = 0;
  uint64_t address = call->data.args[argument];
  if (read_memory(call->pid, address, &flags, sizeof flags) < 0) give_up_unless_call_fails();
  if (flags & O_TRUNC) keep_during(call, "");
}

static void on_unknown_change(const Call *call, int argument) {
  (void)argument;
  keep_during(call, "");
}

// The log must not outlive the file, because a new file may get the same inode within one tick of the clock.
static void on_unlink(const Call *call, int argument) {
  File file;
  if (!find_named_file(call, argument, argument == 1, AT_SYMLINK_NOFOLLOW, &file)) return;
  keep_during(call, file.key);
  unlinkat(logs, unsynced_mark(&file), 0);
}

// ext4 and Btrfs write a file's data before a rename that replaces another file, and programs rely on that.
static void on_rename(const Call *call, int argument) {
  File file;
  bool is_at = argument == 1;
  if (!find_named_file(call, is_at ? 3 : 1, is_at, AT_SYMLINK_NOFOLLOW, &file)) return;
  keep_during(call, file.key);
  unlinkat(logs, unsynced_mark(&file), 0);
  if (!find_named_file(call, argument, is_at, AT_SYMLINK_NOFOLLOW, &file)) return;
  if (faccessat(logs, file.key, F_OK, 0) == 0) mark(unsynced_mark(&file));
  keep(file.key);
}

#define ALWAYS(name) {.number = SYS_##name}
#define WITH_FLAG(name, argument, flag) {SYS_##name, argument, flag, flag}
#define IOCTL_OF_TYPE(type) {SYS_ioctl, 1, 0xff00, (type) << 8}

static const struct {
  Selector selector;
  // NULL if the call is refused.
  void (*handle)(const Call *call, int argument);
  int argument;
} handlers[] = {
    {ALWAYS(write), on_write, 0},
    {ALWAYS(pwrite64), on_write, 0},
    {ALWAYS(writev), on_write, 0},
    {ALWAYS(pwritev), on_write, 0},
    {ALWAYS(pwritev2), on_write, 0},
    // sync_file_range is not listed, because it flushes neither the metadata nor the cache of the disk.
    {ALWAYS(fsync), on_sync, 0},
    {ALWAYS(fdatasync), on_sync, 0},
    {ALWAYS(sync), on_sync_all, 0},
    {ALWAYS(syncfs), on_sync_all, 0},
    {ALWAYS(ftruncate), on_resize, 0},
    {ALWAYS(fallocate), on_change, 0},
    {ALWAYS(sendfile), on_copy, 0},
    {ALWAYS(splice), on_copy, 2},
    {ALWAYS(copy_file_range), on_copy, 2},
    // The ioctls of file systems clone, move and erase parts of files, and set their attributes.
    {IOCTL_OF_TYPE(0x94), on_change, 0},
    {IOCTL_OF_TYPE('f'), on_change, 0},
    {IOCTL_OF_TYPE('X'), on_change, 0},
    {WITH_FLAG(mmap, 3, MAP_SHARED), on_shared_mapping, 4},
    {WITH_FLAG(mprotect, 2, PROT_WRITE), on_writable_memory, 0},
    {WITH_FLAG(pkey_mprotect, 2, PROT_WRITE), on_writable_memory, 0},
    {WITH_FLAG(msync, 2, MS_SYNC), on_memory_sync, 0},
    {ALWAYS(truncate), on_truncate, 0},
    {WITH_FLAG(openat, 2, O_TRUNC), on_truncate, 1},
    {ALWAYS(openat2), on_indirect_open, 2},
    {WITH_FLAG(open_by_handle_at, 2, O_TRUNC), on_unknown_change, 0},
    {ALWAYS(unlinkat), on_unlink, 1},
    {ALWAYS(renameat), on_rename, 1},
    {ALWAYS(renameat2), on_rename, 1},
#ifdef __x86_64__
    {WITH_FLAG(open, 1, O_TRUNC), on_truncate, 0},
    {ALWAYS(creat), on_truncate, 0},
    {ALWAYS(unlink), on_unlink, 0},
    {ALWAYS(rename), on_rename, 0},
#endif
    // The writes and syncs of io_uring and of asynchronous I/O would be invisible.
    {ALWAYS(io_uring_setup), NULL, 0},
    {ALWAYS(io_setup), NULL, 0},
};

enum { HANDLER_COUNT = sizeof handlers / sizeof *handlers };

// Fails the call as a kernel without it does. Most servers then use ordinary calls.
static void refuse(const Call *call, Response *response) {
  static bool is_reported;
  const char *name = call->data.nr == SYS_io_setup ? "asynchronous I/O" : "io_uring";
  if (!is_reported) dprintf(STDERR_FILENO, "dsys launcher: %s is turned off for power cuts\n", name);
  is_reported = true;
  response->flags = 0;
  response->error = -ENOSYS;
}

void on_file_call(const Call *call, Response *response) {
  // The previous call of this thread has returned.
  for (int at = change_count - 1; at >= 0; at--)
    if (changes[at].thread == (pid_t)call->pid) changes[at] = changes[--change_count];
  int at = 0;
  while (handlers[at].selector.number != call->data.nr) at++;
  if (handlers[at].handle == NULL) refuse(call, response);
  else if (!has_given_up) handlers[at].handle(call, handlers[at].argument);
}

void start_undo_logs(const char *data, const char *log_directory, const char *problem_file) {
  data_directory = data;
  find_mount_of_sockets();
  if ((logs = open(log_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) fail(log_directory);
  if ((problem = open(problem_file, O_WRONLY | O_CLOEXEC)) < 0) fail(problem_file);
  for (int at = 0; at < HANDLER_COUNT; at++) select_calls(handlers[at].selector);
}
