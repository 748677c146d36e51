#include "storage/log/writer_role.h"

#include <cassert>
#include <optional>
#include <string>

#include "storage/row/local_records.h"

namespace syntropy {

Status WriterRole::check(uint64_t generation) const {
  if (!is_writer())
    return Status::unavailable("this node follows another one and takes no writes of its own");
  if (generation < fence_.load(std::memory_order_acquire))
    return Status::unavailable("the slots have moved to another node");
  if (generation == UINT64_MAX && only_judged_.load(std::memory_order_acquire))
    return Status::unavailable("the slots are about to move to another node");
  if (is_paused())
    return Status::unavailable("writes are paused: another node is about to take over");
  return {};
}

void WriterRole::begin_writing(const LineageId& lineage, uint64_t offset) {
  slot_offsets_.reset(offset);
  change_role(/*is_writer=*/true, lineage);
}

void WriterRole::stop_writing() { change_role(/*is_writer=*/false, LineageId()); }

void WriterRole::change_role(bool is_writer, const LineageId& lineage) {
  lineage_ = lineage;
  lacks_early_reply_record_.store(lineage != LineageId() && lineage != early_reply_lineage(),
                                  std::memory_order_release);
  is_writer_.store(is_writer, std::memory_order_release);
  set_paused(false);
  set_only_judged(false);
}

Status WriterRole::load_early_reply(Engine& engine) {
  std::string record;
  const Status read = engine.get(early_reply_record_key(), ReadTier::kDisk, &record);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  const std::optional<LineageId> lineage = read.ok() ? LineageId::from_bytes(record) : LineageId();
  if (!lineage) return Status::corruption("the record of early replies is ill-formed");
  const std::scoped_lock lock(mutex_);
  early_reply_lineage_ = *lineage;
  return {};
}

LineageId WriterRole::early_reply_lineage() const {
  const std::scoped_lock lock(mutex_);
  return early_reply_lineage_;
}

void WriterRole::stage_early_reply(EngineBatch& batch) const {
  assert(lacks_early_reply_record());
  batch.put(early_reply_record_key(), lineage_.bytes());
}

void WriterRole::publish_early_reply() {
  const std::scoped_lock lock(mutex_);
  early_reply_lineage_ = lineage_;
  lacks_early_reply_record_.store(false, std::memory_order_release);
}

}  // namespace syntropy
