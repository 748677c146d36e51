// Random writes to collections. A key is a letter of "hslzx", for the type that it mostly has, and a digit
// below 3.
//
// Thread safety: as the arguments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

namespace syntropy::testing {

using Words = std::vector<std::string>;

/// Adds some elements. `last_id`, here and below: the greatest id of a stream's entry so far.
inline Words random_filler(std::mt19937& random, const std::string& key, uint64_t& last_id) {
  const auto number = [&](uint32_t below) { return std::to_string(random() % below); };
  if (key[0] == 'x') {
    switch (random() % 8) {
      case 0:
        return {"XGROUP", "CREATE", key, "g" + number(2), "0", "MKSTREAM"};
      case 1:
        return {"XREADGROUP", "GROUP", "g" + number(2), "c" + number(2), "STREAMS", key, ">"};
      default:
        return {"XADD", key, std::to_string(++last_id), "f", number(100)};
    }
  }
  if (key[0] == 'h' && random() % 3 == 0)
    return {"HPEXPIRE", key, "1" + number(50), "FIELDS", "2", number(40), number(40)};
  Words words = {key[0] == 'h' ? "HSET" : key[0] == 's' ? "SADD" : "ZADD", key};
  if (key[0] == 'l') words[0] = random() % 2 == 0 ? "LPUSH" : "RPUSH";
  for (uint32_t i = random() % 30; i < 30; ++i) {
    if (key[0] == 'h' || key[0] == 'z') words.push_back(number(40));
    words.push_back(number(key[0] == 'l' ? 3 : 40));
  }
  return words;
}

/// Changes many elements, if the key has them, or names a whole value.
inline Words random_long_write(std::mt19937& random, const std::string& key, uint64_t& last_id) {
  const std::string next_id = std::to_string(++last_id);
  const auto number = [&](uint32_t below) { return std::to_string(random() % below); };
  const std::string other = key.substr(0, 1) + number(3);
  const std::string third = (random() % 4 == 0 ? "s" : key.substr(0, 1)) + number(3);
  const std::string low = number(20);
  const std::string high = std::to_string(20 + random() % 30);
  std::vector<Words> forms = {{"RENAME", key, other},
                              {"RENAMENX", key, third},
                              {"COPY", key, other, "REPLACE"},
                              {"COPY", key, other, "DB", "1", "REPLACE"},
                              {"MOVE", key, "1"},
                              {"PEXPIRE", key, "2" + number(90)},
                              {"SWAPDB", "0", "1"}};
  const auto add = [&](char type, const std::vector<Words>& more) {
    if (key[0] == type) forms.insert(forms.end(), more.begin(), more.end());
  };
  add('s', {{"SUNIONSTORE", key, other, third},
            {"SINTERSTORE", key, other, third},
            {"SDIFFSTORE", key, other, third},
            {"SORT", key, "DESC", "STORE", "l" + number(3)},
            {"SORT", key, "ALPHA", "DESC", "LIMIT", low, high, "STORE", "l" + number(3)},
            {"SORT", key, "BY", "h*->1", "GET", "h*->2", "STORE", "l" + number(3)}});
  add('l', {{"LTRIM", key, low, high},
            {"LTRIM", key, "-" + number(4), "-1"},
            {"LPOP", key, high},
            {"RPOP", key, low},
            {"LREM", key, "0", "1"},
            {"LREM", key, "-" + low, "2"},
            {"LMPOP", "2", key, other, "LEFT", "COUNT", high},
            {"SORT", key, "BY", "none", "DESC", "GET", "#", "GET", "#", "STORE", other},
            {"SORT", key, "LIMIT", number(3), high, "STORE", other}});
  add('z', {{"ZUNIONSTORE", key, "2", other, third, "WEIGHTS", "2", "-0.1"},
            {"ZUNIONSTORE", key, "3", other, third, key, "AGGREGATE", "MIN"},
            {"ZINTERSTORE", key, "2", other, third},
            {"ZDIFFSTORE", key, "2", other, third},
            {"ZRANGESTORE", key, other, low, high},
            {"ZREMRANGEBYSCORE", key, low, high},
            {"ZREMRANGEBYRANK", key, number(3), "-" + number(3)},
            {"GEORADIUS", key, "-179.9", "-85", "100", "km", "STORE", other},
            {"ZPOPMIN", key, low},
            {"ZMPOP", "1", key, "MAX", "COUNT", high}});
  add('x', {{"XTRIM", key, "MAXLEN", number(12)},
            {"XTRIM", key, "MINID", std::to_string(last_id - std::min<uint64_t>(last_id, 40))},
            {"XADD", key, "MAXLEN", number(12), next_id, "f", low},
            {"XADD", key, "MINID", std::to_string(last_id + 1 - random() % (last_id + 1) % 9),
             next_id, "f", low},
            {"XREADGROUP", "GROUP", "g" + number(2), "c" + number(2), "STREAMS", key, "0"},
            {"XREADGROUP", "GROUP", "g0", "c" + number(2), "STREAMS", key, other, ">", ">"},
            {"XGROUP", "DESTROY", key, "g" + number(2)},
            {"XGROUP", "DELCONSUMER", key, "g" + number(2), "c" + number(2)}});
  return forms[random() % forms.size()];
}

}  // namespace syntropy::testing
