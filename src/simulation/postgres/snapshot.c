// Keeps the data directory as the setup has left it, and restores it for each run. Only files that have
// changed are copied, so the cost does not grow with the size of tables that a run has only read.
//
// This runs in the supervisor, as the server's user. The test may run as root, which must not follow the
// links that this user can make.

#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lockstep.h"

// Every restored file gets this time, so any other time shows that it was written.
static const struct timespec restored = {1, 0};

static int check(int result, const char *name) {
  if (result >= 0) return result;
  fprintf(stderr, "FATAL:  cannot restore %s in the data directory: %m\n", name);
  _exit(1);
}

static int open_directory(int parent, const char *name) {
  return check(openat(parent, name, O_DIRECTORY | O_NOFOLLOW), name);
}

static const char *next_name(DIR *directory) {
  for (struct dirent *entry; (entry = readdir(directory)) != NULL;)
    if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) return entry->d_name;
  return NULL;
}

static void remove_tree(int parent, const char *name) {
  if (unlinkat(parent, name, 0) == 0 || errno == ENOENT) return;
  DIR *directory = fdopendir(open_directory(parent, name));
  for (const char *child; (child = next_name(directory)) != NULL;) remove_tree(dirfd(directory), child);
  closedir(directory);
  check(unlinkat(parent, name, AT_REMOVEDIR), name);
}

static void copy_file(int from, int to, const char *name) {
  // Replace the file, because ext4 writes a file to the disk at once if it is truncated and written again.
  remove_tree(to, name);
  int source = check(openat(from, name, O_RDONLY | O_NOFOLLOW), name);
  int target = check(openat(to, name, O_WRONLY | O_CREAT | O_EXCL, 0600), name);
  while (check(sendfile(target, source, NULL, 1 << 30), name) > 0) continue;
  check(futimens(target, (struct timespec[]){restored, restored}), name);
  close(source);
  close(target);
}

// Makes the entry `name` of the directory `to` equal to that of `from`.
static void restore(int from, int to, const char *name) {
  struct stat status;
  if (fstatat(to, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_mtime == restored.tv_sec) return;
  check(fstatat(from, name, &status, AT_SYMLINK_NOFOLLOW), name);
  if (!S_ISDIR(status.st_mode)) return copy_file(from, to, name);
  mkdirat(to, name, 0700);
  DIR *saved = fdopendir(open_directory(from, name));
  DIR *live = fdopendir(open_directory(to, name));
  for (const char *child; (child = next_name(live)) != NULL;)
    if (faccessat(dirfd(saved), child, F_OK, 0) != 0) remove_tree(dirfd(live), child);
  for (const char *child; (child = next_name(saved)) != NULL;) restore(dirfd(saved), dirfd(live), child);
  closedir(saved);
  closedir(live);
}

// The first call takes the snapshot. The server must be stopped.
void restore_snapshot(void) {
  if (mkdir("snapshot", 0700) == 0) {
    // Each run begins without statistics, so the server does not have to load them.
    remove_tree(AT_FDCWD, "data/pg_stat/pgstat.stat");
    check(rename("data", "snapshot/data"), "data");
  }
  int snapshot = open_directory(AT_FDCWD, "snapshot");
  restore(snapshot, AT_FDCWD, "data");
  close(snapshot);
}
