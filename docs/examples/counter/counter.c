// counter DIR INVITATION: counts the lines of its input at an edge, also while the hub is away.
// The line "sync" waits for the hub.
//
//   cc counter.c $(pkg-config --cflags --libs syntropy) -o counter
#include <stdio.h>
#include <stdlib.h>
#include <syntropy/c.h>

static void check(syntropy_code code) {
  if (code == SYNTROPY_OK) return;
  fprintf(stderr, "error: %s\n", syntropy_error());
  exit(1);
}

static void show_conflict(void* context, const syntropy_conflict* lost) {
  (void)context;
  if (lost->is_own) fprintf(stderr, "my write of %s has lost\n", lost->key.data);
}

static void count(syntropy_node* node, const char* line) {
  const syntropy_bytes command[] = {syntropy_text("INCR"), syntropy_text("{door}count")};
  const syntropy_reply* reply;
  check(syntropy_put(node, syntropy_text("{door}last"), syntropy_text(line), 0));
  check(syntropy_execute(node, command, 2, &reply));
  printf("%lld\n", (long long)reply->integer);
  syntropy_free(reply);
}

static void synchronize(syntropy_node* node) {
  const syntropy_reply* unsent;
  if (syntropy_sync(node, 2000) != SYNTROPY_OK) fprintf(stderr, "%s\n", syntropy_error());
  check(syntropy_unsent(node, 0, &unsent));
  printf("%lld keys are unsent\n", (long long)unsent->integer);
  syntropy_free(unsent);
}

int main(int argc, char** argv) {
  syntropy_node* node;
  char line[256];
  if (argc != 3) return 2;
  check(syntropy_open(argv[1], NULL, &node));
  check(syntropy_on_conflict(node, show_conflict, NULL));
  check(syntropy_join_site(node, syntropy_text(argv[2])));  // only the first call does anything
  while (fgets(line, sizeof line, stdin) != NULL) {
    line[strcspn(line, "\r\n")] = 0;
    strcmp(line, "sync") == 0 ? synchronize(node) : count(node, line);
    fflush(stdout);
  }
  check(syntropy_close(node));
  return 0;
}
