// Lets a backend stop inside a statement, where it may take its next lock. Otherwise a statement would take
// all its free locks at once, and two single statements could never deadlock. A step is writing or locking
// a row, or a command such as ALTER TABLE inside a function. The same wrappers count the changed rows,
// and report the commands that change the schema.

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lockstep.h"

// The wrapped functions take up to ten pointers and integers, which are passed on as words.
typedef uintptr_t word;
#define PARAMETERS word a, word b, word c, word d, word e, word f, word g, word h, word i, word j
#define ARGUMENTS a, b, c, d, e, f, g, h, i, j
typedef word (*function)(PARAMETERS);

// Positions in TableAmRoutine of access/tableam.h. PostgreSQL has no hook for rows.
enum { INDEX_DELETE = 19, INSERT, INSERT_SPECULATIVE, MULTI_INSERT = 23, DELETE, UPDATE, LOCK };
// The values of ProcessUtilityContext in tcop/utility.h.
enum { UTILITY_QUERY = 1, UTILITY_QUERY_NONATOMIC = 2 };
// The value of LogStmtLevel in tcop/tcopprot.h for the commands that log_statement = 'ddl' logs.
enum { LOGSTMT_DDL = 1 };

static function real_methods[LOCK + 1];
static function real_utility;
static int (*classify_command)(word);
static uint64_t steps;
static bool has_just_locked;

void reset_steps(void) {
  steps = 0;
  has_just_locked = false;
}

// Stops after 1, 2, 4, 8, … steps, so that a large statement needs only a few more turns.
static void before_step(void) {
  if (__builtin_popcountll(steps++) == 1) offer_pause();
}

static void before_method(int method) {
  // An upsert locks its row and then updates it, which is one step.
  if (method != UPDATE || !has_just_locked) before_step();
  has_just_locked = method == LOCK;
}

// Returns how many rows a call changes. COPY inserts many at once. A materialized view gets its rows by a bulk
// insert, and these are not decoded.
static uint32_t rows_of(int method, int slot_count, word bulk_state) {
  if (method == MULTI_INSERT) return slot_count;
  return method != LOCK && (method != INSERT || bulk_state == 0);
}

static word on_method(int method, PARAMETERS) {
  if (method != MULTI_INSERT) before_method(method);
  uint64_t position = log_position();
  word result = real_methods[method](ARGUMENTS);
  // A temporary or unlogged table leaves the log as it is.
  count_rows(log_position() == position ? 0 : rows_of(method, c, e));
  return result;
}

#define WRAPPER(method) static word on_##method(PARAMETERS) { return on_method(method, ARGUMENTS); }
WRAPPER(INSERT) WRAPPER(INSERT_SPECULATIVE) WRAPPER(MULTI_INSERT)
WRAPPER(DELETE) WRAPPER(UPDATE) WRAPPER(LOCK)

static word on_utility(PARAMETERS) {
  int context = d;
  if (context == UTILITY_QUERY || context == UTILITY_QUERY_NONATOMIC) before_step();
  if (classify_command(a) == LOGSTMT_DDL) report_definition();
  return real_utility(ARGUMENTS);
}

#define WRAP(method) real_methods[method] = methods[method], methods[method] = on_##method

void watch_steps(void) {
  function *(*get_methods)(void) = server_symbol("GetHeapamTableAmRoutine");
  function *methods = get_methods();
  // This neighbor of the wrapped methods is exported, so it confirms their positions.
  if (methods[INDEX_DELETE] != server_symbol("heap_index_delete_tuples")) abort();
  word page = (word)methods & -(word)getpagesize();
  if (mprotect((void *)page, (word)&methods[LOCK + 1] - page, PROT_READ | PROT_WRITE) != 0) abort();
  WRAP(INSERT), WRAP(INSERT_SPECULATIVE), WRAP(MULTI_INSERT), WRAP(DELETE), WRAP(UPDATE), WRAP(LOCK);
  classify_command = server_symbol("GetCommandLogLevel");
  real_utility = server_symbol("standard_ProcessUtility");
  *(function *)server_symbol("ProcessUtility_hook") = on_utility;
}
