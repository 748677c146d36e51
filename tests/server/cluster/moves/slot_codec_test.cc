#include "server/cluster/moves/slot_codec.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "storage/merge/moves/row_batch.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

using namespace std::string_literals;

TEST(SlotCodec, MessagesAreReadBackAndNothingElseIs) {
  const SlotRanges slots = {{0, 5}, {9, 16383}};
  const std::vector<SlotMessage> messages = {SlotOffer{1, SlotOffer::Purpose::kReunion, slots},
                                             SlotOffer{2, {}, {}},
                                             SlotAccept{3, UINT64_MAX},
                                             SlotRefusal{4, true, ""},
                                             SlotConfirm{5, 300},
                                             SlotReady{6, 300},
                                             SlotGrant{7, SlotRanges::all()},
                                             SlotRows{8, true, false, 300, ""},
                                             SlotRowsAck{9, 300}};
  for (const SlotMessage& message : messages) {
    const ReplicationFrame frame = encode_frame(message);
    const Result<SlotMessage> read = decode_slot_message(frame.type, frame.payload);
    ASSERT_TRUE(read.ok()) << int{frame.type};
    EXPECT_EQ(read->index(), message.index());
    EXPECT_EQ(encode_frame(*read).payload, frame.payload);
    for (size_t size = 0; size < frame.payload.size(); ++size) {
      const auto cut = decode_slot_message(frame.type, frame.payload.substr(0, size));
      EXPECT_TRUE(cut.status().is(StatusCode::kCorruption)) << int{frame.type} << " at " << size;
    }
    const bool ends_with_rest =
        std::holds_alternative<SlotRefusal>(message) || std::holds_alternative<SlotRows>(message);
    EXPECT_EQ(decode_slot_message(frame.type, frame.payload + 'x').ok(), ends_with_rest);
  }
  EXPECT_FALSE(decode_slot_message(63, {}).ok());
  EXPECT_FALSE(decode_slot_message(72, {}).ok());
}

TEST(SlotCodec, HasTheBytesOfItsHeader) {
  const ReplicationFrame frame = encode_frame(SlotReady{1, 300});
  EXPECT_EQ(frame.type, 68);
  EXPECT_EQ(frame.payload, "\1\0\0\0\0\0\0\0\xAC\2"s);
}

std::string batch_of(PositionRange range, const std::vector<std::string>& row_keys) {
  RowBatchBuilder builder;
  builder.begin_range(range.begin);
  for (const std::string& row_key : row_keys) builder.add_row(row_key, "row");
  builder.end_range(range.end);
  return builder.finish({.clock = 1});
}

TEST(RowBatchBytes, AreThoseOfItsHeader) {
  EXPECT_EQ(batch_of({2, 3}, {}), "\1\0\0\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0"s);
}

TEST(RowBatchBytes, NameNothingOutsideOfTheSlotsThatMove) {
  const SlotRanges slots{{5, 6}, {8, 8}};
  const PositionRange five = PositionRange::of({5, 5});
  const std::string first = key_at(five.begin) + "a";
  const std::string second = key_at(five.begin) + "b";
  const std::string sound = batch_of(five, {first, second});
  ASSERT_TRUE(decode_row_batch(sound, slots).ok());
  EXPECT_EQ(decode_row_batch(sound, slots)->rows.back().key, second);
  for (const std::string& bytes :
       {batch_of(PositionRange::of({6, 8}), {}), batch_of({five.begin - 1, five.end}, {}),
        batch_of({five.end, five.begin}, {}), batch_of(five, {second, first}),
        batch_of(five, {first, first}), batch_of(five, {key_at(five.end)}),
        batch_of({five.begin + 1, five.end}, {first}), batch_of(five, {"short"}), sound + '\0',
        sound.substr(0, sound.size() - 1)}) {
    EXPECT_TRUE(decode_row_batch(bytes, slots).status().is(StatusCode::kCorruption));
  }
}

TEST(RowBatchBytes, BringNoLibrary) {
  std::string library;
  encode_row_key(kLibraryDb, std::string(kLibraryPrefix) + "name", {}, &library);
  const std::string bytes = batch_of(PositionRange::of({0, kSlotCount - 1}), {library});
  EXPECT_FALSE(decode_row_batch(bytes, SlotRanges::all()).ok());
}

}  // namespace
}  // namespace syntropy
