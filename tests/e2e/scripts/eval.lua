-- Each line is a script of its own, called with the keys k and h and the arguments a and 2.
-- "<LF>" stands for a line's end.

-- Values as replies.
return {KEYS, ARGV, #KEYS, 3.99, -3.99, 1e30, 0/0, true, false, 'a\0b', {}, nil, 1}
return
return type
redis.setresp(3) return {true, false}
return {{ok = 'a\r\nb'}, {err = 'MY bad\nthing'}, {err = 'word'}, {err = ''}, {ok = 1}, {err = '-X y'}}
return {{double = 0.1}, {double = 1/0}, {big_number = '12\n3'}, {map = {a = {1}}}, {set = {a = 1}}}
return {{verbatim_string = {format = 'md', string = 'x'}}, {verbatim_string = {format = 1}}}
return setmetatable({}, {__index = function() error('no') end})
return {redis.error_reply('x'), redis.error_reply('-A b\r\n'), redis.error_reply(''), redis.error_reply(1)}
return {redis.status_reply('fine'), redis.status_reply()}

-- Replies as values.
return {redis.call('SET', 'k', 1), redis.call('INCR', 'k'), redis.call('MGET', 'k', 'no')}
return {type(redis.call('GET', 'no')), redis.call('PING').ok, redis.pcall('HGET', 'k', 'f').err}
redis.call('HSET', 'h', 'f', 1) redis.call('SADD', 's', 'm') return redis.call('HGETALL', 'h')
redis.setresp(3) return {redis.call('HGETALL', 'h'), redis.call('SMEMBERS', 's'), type(redis.call('GET', 'no'))}
redis.setresp(3) return redis.call('INFO', 'cluster')
local r = {} for i, n in ipairs{0, 0.1, 1e15, 1e17, 2^53, -7, 1e-7, 1/0, 1/3} do r[i] = redis.call('ECHO', n) end return r
redis.call('SELECT', 1) redis.call('SET', 'k', 'other') return redis.call('DBSIZE')
return {redis.call('GET', 'k'), redis.call('KEYS', 'h'), redis.call('PUBLISH', 'c', 'm')}
redis.call('SET', 'e', 1, 'PX', 1) for i = 1, 3e6 do end return redis.call('GETDEL', 'e')
redis.call('ZADD', 'z', 0.1, 'a', 2^53, 'b') redis.setresp(3) return {redis.call('ZRANGE', 'z', 0, -1, 'WITHSCORES'), redis.call('ZSCORE', 'z', 'a').double * 10}
redis.call('RPUSH', 'l', 3, 1, 2) return {redis.call('SORT', 'l'), redis.call('LPOP', 'l', 3), redis.call('LPOP', 'l', 3)}
return {redis.pcall('BLMPOP', 0, 1, 'l', 'LEFT'), redis.pcall('PFCOUNT', 'p')}

-- Errors.
return (
<LF><LF>error('text')
error('text', 0)
error({err = 'MINE text'})
error()
error(12)
local t = nil return t.x
redis.call('SET', 'kept', 1) redis.call('INCR', 'h')
return redis.call('GET', 'kept')
return redis.pcall('INCR', 'h')
return {pcall(redis.call, 'INCR', 'h')}
return {xpcall(function() redis.call('nosuch') end, type)}
redis.call()
redis.call('GET', {})
return redis.pcall('GET', true)
redis.call('nosuch')
redis.call('OBJECT', 'nosuch')
redis.call('OBJECT')
redis.call('GET')
redis.call('MULTI')
redis.call('EVAL', 'return 1', 0)
redis.call('SUBSCRIBE', 'c')
redis.call('CONFIG', 'GET', 'port')
local function f() return 1 + f() end return f()
coroutine.yield()
return coroutine.wrap(function() coroutine.yield(redis.call('GET', 'k')) end)()

-- The table redis.
local r = {} for k, v in pairs(redis) do r[#r + 1] = k .. (type(v) == 'function' and '' or v) end table.sort(r) return r
return {redis.sha1hex(''), redis.sha1hex(1), redis.sha1hex({}), redis.replicate_commands(), redis.breakpoint(), redis.debug(1)}
redis.sha1hex()
redis.log(redis.LOG_DEBUG, 'a', {}, 1)
redis.log(1)
redis.log('x', 'y')
redis.log(9, 'y')
redis.setresp()
redis.setresp(4)
redis.set_repl(redis.REPL_ALL)
redis.set_repl()
redis.set_repl(8)
return redis.acl_check_cmd('GET', 'k')
redis.acl_check_cmd('nosuch')

-- The sandbox.
x = 1
return x
return _G[{}]
function f() end
redis = nil
redis.call = nil
cjson.encode = nil
KEYS = {}
KEYS[1] = 'mine' return {table.remove(ARGV), KEYS}
rawset(_G, 'x', 1)
setmetatable(_G, {})
getmetatable(_G).__index = nil
local r = {} for i, n in ipairs{'io', 'debug', 'print', 'require', 'dofile', 'loadfile', 'package', 'unpack'} do r[i] = type(rawget(_G, n)) end return r
return {loadstring('return KEYS[1]')(), type(loadstring(string.dump(function() end))), select(2, loadstring('('))}
local t = {'1', 'return '} return load(function() return table.remove(t) end)()
loadstring('error("in")')()
return {('a,b'):gsub(',', ';'), ('x'):rep(3), (''):rep(3), ('abc'):find('b', 1, true), _VERSION}
string.rep()
pairs(1)
table.insert(1, 1)
math.randomseed(7) return {tostring(math.random()), math.random(1000), math.random(-5, 5)}
math.random(0)
math.random(1, 2, 3)

-- The first line.
#!lua<LF>return redis.call('SET', 'k', 1)
#!lua flags=<LF>error('line 2')
#!lua flags=no-writes,allow-oom,allow-stale,no-cluster,allow-cross-slot-keys<LF>return redis.call('GET', 'k')
#!lua flags=no-writes<LF>return {redis.pcall('DEL', 'k'), redis.pcall('PUBLISH', 'c', 'm')}
#!lua flags=no-writes,<LF>return 1
#!lua flags=nosuch<LF>return 1
#!lua name=x<LF>return 1
#!LUA<LF>return 1
#!lua "<LF>return 1
#!lua

-- bit
return {bit.tobit(2^32 + 1), bit.band(12, 10), bit.bnot(0), bit.rol(1, 33), bit.tohex(255), bit.tohex(255, -2), bit.tohex(1, 99)}

-- cjson
return cjson.encode({1, 'a/"\0\255', {}, {a = cjson.null}, true, 0.1, 1e15, 1700000000123, 2^53, {[1] = 1, [4] = 4}, {[0.5] = 1}})
return cjson.decode('[1, "\\u00e9\\ud83d\\ude00", [2], 1e2, 0x10, 12345678901234567890, true]')
return {type(cjson.decode('null')), cjson.decode('{"a": {"b": 2}}').a.b, cjson.decode(1), cjson._NAME}
return {cjson.new().encode({1}), cjson.encode_max_depth(), cjson.encode_sparse_array()}
cjson.decode('{"a"')
cjson.decode('')
cjson.decode(false)
cjson.decode(string.rep('[', 1001))
cjson.encode()
cjson.encode(type)
cjson.encode(0/0)
cjson.encode({[1e9] = 1})
cjson.encode({[true] = 1})
local t = {} t[1] = t cjson.encode(t)

-- cmsgpack
local r = {} for e = 0, 64 do r[e + 1] = cmsgpack.pack(2^e - 1, 2^e, -2^e, -2^e - 1) end return r
local r = {} for e = 0, 62 do r[e + 1] = {cmsgpack.unpack(cmsgpack.pack(2^e - 1, 2^e, -2^e, -2^e - 1))} end return r
return cmsgpack.pack({1, 'a', {b = 1.5}}, 0.1, 1/0, 1e300, nil, true, false, {}, {[2] = 1}, type, cjson.null)
local r = {} for i, n in ipairs{15, 16, 31, 32, 255, 256, 65536} do local t, m = {}, {} for j = 1, n do t[j] = 1 m[-j] = 1 end local p = cmsgpack.pack(('x'):rep(n), t, m) local s, u, v = cmsgpack.unpack(p) r[i] = {redis.sha1hex(p), #s, #u, v[-n]} end return r
local t = {} t[1] = t return cmsgpack.pack(t)
return {{cmsgpack.unpack_one('\1\2\3')}, {cmsgpack.unpack_one('\1\2\3', 2)}, {cmsgpack.unpack_limit('\1\2\3', 2, 1)}, {cmsgpack.unpack_limit('\1\2', 0)}, {cmsgpack.unpack('')}}
return tostring(cmsgpack.unpack('\207\255\255\255\255\255\255\255\255'))
cmsgpack.pack()
cmsgpack.unpack('\221\127\255\255\255')
cmsgpack.unpack('\196\1a')
cmsgpack.unpack('\129\192\1')
cmsgpack.unpack_one('a', 2)
cmsgpack.unpack_one('a', -1)

-- struct
return {struct.pack('>Hc0', 2, 'ab'), struct.pack('<bBhHlLTi3I16', -1, 255, -2, 3, -4, 2^63, 6, -7, 8), struct.pack('>!4 bdxfsc2', 1, 0.1, 1.5, 'a', 'xyz')}
return {{struct.unpack('>Hc0s', '\0\2abc\0')}, {struct.unpack('<i3xB', 'a\255\255\255\0\255', 2)}, {struct.unpack('>fd', struct.pack('>fd', 3, 4))}}
return {struct.size('!bd'), struct.size('!2bi'), struct.size('c10x')}
struct.pack('y')
struct.pack('i')
struct.pack('i33', 1)
struct.pack('i99999999999', 1)
struct.pack('!3')
struct.pack('c3', 'a')
struct.unpack('i', 'a')
struct.unpack('b', 'a', 0)
struct.unpack('b', 'a', -1)
struct.unpack('c0', 'a')
struct.unpack('bc0', '\255a')
struct.unpack('s', 'a')
struct.size('s')
struct.size('c0')
-- Long keys come in the same order.
local t = {} for i = 1, 40 do t[string.rep('key', i * 5) .. i .. string.rep('-', 30)] = i end return {cjson.encode(t), cmsgpack.pack(t)}
