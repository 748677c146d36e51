#include "storage/engine/wal/patch_chain.h"

#include <cassert>
#include <cstdint>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/row_digest.h"
#include "storage/base/splices/changed_ranges.h"
#include "storage/base/splices/splice.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {
namespace {

constexpr char kRunTag = 'B';
constexpr char kPatchTag = 'P';

struct ChainRun {
  uint32_t base_bytes = 0;
  uint64_t base_check = 0;
  std::string_view patches = {};  // each behind its tag
};

uint64_t check_of_base(std::string_view base) { return digest_row(0, base).low; }

bool take_tag(ByteReader* reader, char tag) {
  uint8_t taken = 0;
  return reader->rest().starts_with(tag) && reader->read_u8(&taken);
}

bool read_run_head(ByteReader* reader, ChainRun* run) {
  return take_tag(reader, kRunTag) && reader->read_varint32(&run->base_bytes) &&
         reader->read_fixed64_le(&run->base_check);
}

// Empty if the chain is ill-formed.
std::vector<ChainRun> runs_of_chain(std::string_view chain) {
  std::vector<ChainRun> runs;
  std::vector<Splice> splices;
  for (ByteReader reader(chain); !reader.at_end();) {
    ChainRun& run = runs.emplace_back();
    if (!read_run_head(&reader, &run)) return {};
    run.patches = reader.rest();
    for (size_t bytes = run.base_bytes; take_tag(&reader, kPatchTag); splices.clear()) {
      if (!read_patch(&reader, &splices) || !fits_value(splices, bytes)) return {};
      bytes = spliced_bytes(bytes, splices);
    }
    run.patches.remove_suffix(reader.rest().size());
  }
  return runs;
}

void apply_run(const ChainRun& run, std::string* value) {
  std::vector<Splice> splices;
  ByteReader reader(run.patches);
  for (; take_tag(&reader, kPatchTag) && read_patch(&reader, &splices); splices.clear())
    splice_string(splices, value);
}

}  // namespace

void begin_chain_run(std::string_view base, std::string* chain) {
  chain->push_back(kRunTag);
  put_varint64(chain, base.size());
  put_fixed64_le(chain, check_of_base(base));
}

void add_to_chain_run(std::string_view patch, std::string* chain) {
  chain->push_back(kPatchTag);
  chain->append(patch);
}

bool is_well_formed_chain(std::string_view chain) { return !runs_of_chain(chain).empty(); }

size_t chain_base_bytes(std::string_view chain) {
  ByteReader reader(chain);
  ChainRun first;
  return read_run_head(&reader, &first) ? first.base_bytes : 0;
}

bool apply_chain(std::string_view chain, std::string* value) {
  const std::vector<ChainRun> runs = runs_of_chain(chain);
  assert(!runs.empty());
  size_t next = 0;  // the runs before it are done with
  while (next < runs.size()) {
    const uint64_t check = check_of_base(*value);
    const auto fits = [&](const ChainRun& run) {
      return run.base_check == check && run.base_bytes == value->size();
    };
    size_t end = runs.size();
    while (end > next && !fits(runs[end - 1])) --end;
    if (end == next) break;
    apply_run(runs[end - 1], value);
    next = end;
  }
  return next != 0;
}

void fold_chain_run(std::string_view outcome, std::string* chain) {
  const std::vector<ChainRun> runs = runs_of_chain(*chain);
  assert(!runs.empty());
  const std::string_view patches = runs.back().patches;
  if (patches.empty()) return;
  ChangedRanges ranges;
  std::vector<Splice> splices;
  ByteReader reader(patches);
  for (; take_tag(&reader, kPatchTag) && read_patch(&reader, &splices); splices.clear()) {
    if (!ranges.add(splices)) return;
  }
  ChangedRanges::Buffer buffer;
  const Splices folded = ranges.splices_to(outcome, &buffer);
  assert(spliced_bytes(runs.back().base_bytes, folded) == outcome.size());
  std::string patch(max_patch_bytes(folded), '\0');
  patch.resize(write_patch(folded, patch.data()).bytes);
  if (sizeof(kPatchTag) + patch.size() >= patches.size()) return;
  chain->resize(chain->size() - patches.size());
  add_to_chain_run(patch, chain);
}

}  // namespace syntropy
