#include "server/node/daemon.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "server/system/process_stats.h"

namespace syntropy {
namespace {

int failed(const char* what) {
  std::fprintf(stderr, "syntropyd: cannot go to the background: %s: %s\n", what,
               std::strerror(errno));
  return 1;
}

void lead_nowhere(std::initializer_list<int> descriptors) {
  const Descriptor nowhere(::open("/dev/null", O_RDWR | O_CLOEXEC));
  if (nowhere.get() < 0) return;  // the descriptors stay as they are
  for (const int descriptor : descriptors) (void)::dup2(nowhere.get(), descriptor);
}

/// What the server's end, or its being ready, makes the first process end with.
int outcome(int ready, pid_t server) {
  char byte = 0;
  ssize_t got = 0;
  while ((got = ::read(ready, &byte, 1)) < 0 && errno == EINTR) {
  }
  if (got == 1) return 0;
  int status = 0;
  while (::waitpid(server, &status, 0) < 0 && errno == EINTR) {
  }
  if (WIFEXITED(status)) return WEXITSTATUS(status);
  std::fprintf(stderr, "syntropyd: the server was ended while it started, by signal %d (%s)\n",
               WTERMSIG(status), ::strsignal(WTERMSIG(status)));
  return 1;
}

}  // namespace

std::optional<int> Daemon::start() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return failed("pipe");
  const Descriptor ready(ends[0]);
  Descriptor told(ends[1]);
  std::fflush(nullptr);  // or both would write what is buffered
  const pid_t server = ::fork();
  if (server < 0) return failed("fork");
  if (server > 0) {
    told = Descriptor();
    return outcome(ready.get(), server);
  }
  ::setsid();
  lead_nowhere({STDIN_FILENO, STDOUT_FILENO});
  restart_allocator_threads();
  told_ = std::move(told);
  return std::nullopt;
}

void Daemon::ready() {
  if (told_.get() < 0) return;
  lead_nowhere({STDERR_FILENO});
  // The first process may have been ended meanwhile; the server stays.
  const char byte = 1;
  (void)!::write(told_.get(), &byte, 1);
  told_ = Descriptor();
}

}  // namespace syntropy
