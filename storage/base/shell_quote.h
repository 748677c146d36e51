// Quoting for the commands that messages suggest, which people paste into a POSIX shell.
//
// Every path, name, key or address in such a command goes through this file. Don't put quotes around
// a whole command that has such a word: end the message with it, as in "run: syntropy verify 'a b'".
//
// Check vectors:  db1:7379 -> db1:7379    it's $x -> 'it'\''s $x'    a<LF>b -> $'a\012b'
//
// Thread safety: pure functions.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace syntropy {

/// `text` as one word of a shell command, which the shell passes on unchanged. Text that means
/// nothing to a shell stays bare. The result has no ASCII control character, so it is one line in a
/// log too. No shell can pass on a NUL: the word that the program gets ends there.
inline std::string shell_quote(std::string_view text) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("%+,-./:=@_").contains(c);
  };
  const auto is_control = [](char c) { return (c >= '\0' && c < ' ') || c == '\x7f'; };
  // zsh replaces a word that begins with '=' by the path of a program.
  if (!text.empty() && !text.starts_with('=') && std::ranges::all_of(text, is_plain)) {
    return std::string(text);
  }
  const bool needs_escapes = std::ranges::any_of(text, is_control);
  std::string word = needs_escapes ? "$'" : "'";
  for (const char c : text) {
    if (needs_escapes && (is_control(c) || c == '\'' || c == '\\')) {
      // A quote is written in octal too, so that a shell that lacks $'...' still sees one word.
      word += '\\';
      for (const int shift : {6, 3, 0}) word += static_cast<char>('0' + ((c >> shift) & 7));
    } else if (c == '\'') {
      word += "'\\''";
    } else {
      word += c;
    }
  }
  return word + '\'';
}

/// shell_quote() for a file or folder. A path that begins with '-' gets "./" in front, so that the
/// program doesn't take the path for an option.
inline std::string shell_quote_path(std::string_view path) {
  return path.starts_with('-') ? shell_quote("./" + std::string(path)) : shell_quote(path);
}

}  // namespace syntropy
