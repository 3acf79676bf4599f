// Looks at the descriptors of the server. Every write needs that, and opening a file in /proc takes five
// times as long as reading it again, so the latest ones stay open. Each read shows the descriptor with that
// number as it is now, even if the server has closed it and opened another meanwhile.

#include "launcher.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

typedef struct {
  // 0 if the slot is empty.
  pid_t thread;
  int number;
  int file;
} Slot;

enum { SLOT_COUNT = 251 };

static Slot slots[SLOT_COUNT];
// All sockets belong to one internal mount.
static int mount_of_sockets = -1;

static bool read_slot(const Slot *slot, Descriptor *descriptor) {
  char text[128];
  ssize_t length = pread(slot->file, text, sizeof text - 1, 0);
  if (length < 0) return false;
  text[length] = '\0';
  return sscanf(text, "pos: %ld flags: %o mnt_id: %d", &descriptor->position, &descriptor->flags,
                &descriptor->mount) == 3;
}

bool read_descriptor(pid_t thread, int number, Descriptor *descriptor) {
  Slot *slot = &slots[(31u * thread + number) % SLOT_COUNT];
  // If this read fails, a new thread may have the id of one that has ended.
  if (slot->thread == thread && slot->number == number && read_slot(slot, descriptor)) return true;
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/fdinfo/%d", thread, number);
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  if (slot->thread != 0) close(slot->file);
  *slot = (Slot){thread, number, file};
  return read_slot(slot, descriptor);
}

bool is_socket(const Descriptor *descriptor) { return descriptor->mount == mount_of_sockets; }

void find_mount_of_sockets(void) {
  Descriptor own;
  int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0 || !read_descriptor(getpid(), probe, &own)) fail("/proc/PID/fdinfo");
  mount_of_sockets = own.mount;
  close(probe);
}
