// What the files of the preloaded library call in each other. PostgreSQL does not see these names.

#include <stdint.h>

#pragma GCC visibility push(hidden)

// lockstep.c
void *server_symbol(const char *name);
void offer_pause(void);
void report_definition(void);
uint64_t log_position(void);
void count_rows(uint32_t logged);

// pauses.c
void watch_steps(void);
void reset_steps(void);

// snapshot.c
void restore_snapshot(void);

#pragma GCC visibility pop
