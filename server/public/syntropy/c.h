// syntropy/c.h: a Syntropy node inside a program in C, or in any language that can call C.
//
//   syntropy_node* node;
//   if (syntropy_open("/var/lib/app", NULL, &node) != SYNTROPY_OK) puts(syntropy_error());
//   syntropy_put(node, syntropy_text("user:1"), syntropy_text("Ada"), 0);
//   syntropy_close(node);
//
// Link it with `pkg-config --cflags --libs syntropy`. Each function does what the one of that name in
// syntropy/node.h does, which has the details. A function that fails leaves its results empty.
//
// Ownership: arguments are copied. The caller frees a reply. What a listener is given lasts for that call.
//
// In a child that was forked while a node was open, each call fails with SYNTROPY_UNAVAILABLE.
//
// Thread safety: any number of threads, but no call may run beside syntropy_close(). Calls block on the disk.
#pragma once

// NOLINTBEGIN: this header is C
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum syntropy_code {
  SYNTROPY_OK = 0,
  SYNTROPY_INVALID = 1,      // an argument, an option or a command is wrong
  SYNTROPY_NOT_FOUND = 2,    // there is no such script or consumer group
  SYNTROPY_UNAVAILABLE = 3,  // trying again may help
  SYNTROPY_NO_SPACE = 4,
  SYNTROPY_IO_ERROR = 5,
  SYNTROPY_CORRUPTION = 6,
  SYNTROPY_NO_MEMORY = 7
} syntropy_code;

/// The message of this thread's last failed call. It lasts until the thread's next one.
const char* syntropy_error(void);

/// Any bytes. In what the library returns, a zero byte follows them, and a null `data` means "none".
typedef struct syntropy_bytes {
  const char* data;
  size_t size;
} syntropy_bytes;

static inline syntropy_bytes syntropy_text(const char* text) {
  const syntropy_bytes bytes = {text, strlen(text)};
  return bytes;
}

typedef enum syntropy_reply_type {
  SYNTROPY_NIL = 0,
  SYNTROPY_TEXT = 1,
  SYNTROPY_INTEGER = 2,
  SYNTROPY_ERROR = 3,  // only within an array
  SYNTROPY_ARRAY = 4
} syntropy_reply_type;

/// A reply as in RESP2.
typedef struct syntropy_reply {
  syntropy_reply_type type;
  int64_t integer;
  syntropy_bytes text;  // of SYNTROPY_TEXT and SYNTROPY_ERROR
  const struct syntropy_reply* elements;
  size_t count;  // of the elements
} syntropy_reply;

/// Frees a reply with all its elements. Null is allowed.
void syntropy_free(const syntropy_reply* reply);

typedef struct syntropy_node syntropy_node;

/// `options` is null, or has names and values in turn and ends with null: {"maxmemory", "1gb", NULL}.
syntropy_code syntropy_open(const char* dir, const char* const* options, syntropy_node** node);
/// Frees the node, also if it fails. Null is allowed.
syntropy_code syntropy_close(syntropy_node* node);
/// Closes the node, but doesn't free it, so other calls may run meanwhile. It interrupts those, and waits
/// for their end. Later calls fail with SYNTROPY_UNAVAILABLE. A listener must not call it. Null is allowed.
syntropy_code syntropy_shutdown(syntropy_node* node);
/// If `thread` waits for other nodes, or for a command such as BLPOP, that call fails with
/// SYNTROPY_UNAVAILABLE. A command that waits is withdrawn, but one that has begun to run goes on.
syntropy_code syntropy_interrupt(syntropy_node* node, pthread_t thread);

/// The reply is a text, or nil if the key is absent.
syntropy_code syntropy_get(syntropy_node* node, syntropy_bytes key, const syntropy_reply** reply);
/// With a `ttl_ms` of 0, the key never expires.
syntropy_code syntropy_put(syntropy_node* node, syntropy_bytes key, syntropy_bytes value,
                           int64_t ttl_ms);
/// `existed` may be null.
syntropy_code syntropy_remove(syntropy_node* node, syntropy_bytes key, int* existed);
/// Runs any Redis command. `reply` may be null.
syntropy_code syntropy_execute(syntropy_node* node, const syntropy_bytes* words, size_t count,
                               const syntropy_reply** reply);
/// Gives a socket for a Redis client library. The caller closes it.
syntropy_code syntropy_connect(syntropy_node* node, int* socket);
/// Returns when all writes are on the disk.
syntropy_code syntropy_flush(syntropy_node* node);

/// `any` is not 0 if other keys may have changed too.
typedef void (*syntropy_change_listener)(void* context, const syntropy_bytes* keys, size_t count,
                                         int any);
/// Sets the one listener for changed keys; null: none. It runs on a thread of its own. A call that is
/// under way goes on, so `context` must last until the node is closed.
syntropy_code syntropy_on_change(syntropy_node* node, syntropy_change_listener listener,
                                 void* context);

syntropy_code syntropy_join_site(syntropy_node* node, syntropy_bytes invitation);
/// The reply is the path of the saved store. It may be null.
syntropy_code syntropy_rejoin(syntropy_node* node, syntropy_bytes invitation,
                              const syntropy_reply** reply);
/// Waits until this node and its peers hold each other's writes.
syntropy_code syntropy_sync(syntropy_node* node, int64_t timeout_ms);
/// The reply is an array of the first `max_keys` unsent keys. Its `integer` is the number of all.
syntropy_code syntropy_unsent(syntropy_node* node, size_t max_keys, const syntropy_reply** reply);

typedef struct syntropy_conflict {
  syntropy_bytes site;
  int is_own;
  syntropy_bytes key;
  syntropy_bytes element;
  syntropy_bytes value;
} syntropy_conflict;

typedef void (*syntropy_conflict_listener)(void* context, const syntropy_conflict* conflict);
/// As syntropy_on_change(), for writes that have lost against another site's.
syntropy_code syntropy_on_conflict(syntropy_node* node, syntropy_conflict_listener listener,
                                   void* context);

typedef enum syntropy_severity {
  SYNTROPY_LOG_INFO = 0,
  SYNTROPY_LOG_WARNING = 1,
  SYNTROPY_LOG_ERROR = 2
} syntropy_severity;

typedef void (*syntropy_log_listener)(void* context, syntropy_severity severity, const char* line);
/// Sets the one listener for the log of all nodes. Without one, warnings go to the standard error stream.
void syntropy_on_log(syntropy_log_listener listener, void* context);

#ifdef __cplusplus
}
#endif
// NOLINTEND
