-- Each line is the code of a library. It is loaded and listed, and its function f is called.
redis.register_function('f', function(keys, args) return {keys, args, redis.call('INCR', keys[1])} end)
local n = 7 redis.register_function{function_name = 'F', callback = function() return n end, description = 'd', flags = {'allow-oom', 'NO-WRITES'}}
redis.register_function{function_name = 'f', callback = function() redis.call('DEL', 'k') end, flags = {'no-writes'}}
redis.register_function('f', function() error('text') end)
redis.register_function('f', function() return KEYS end)
redis.register_function('f', function() x = 1 end)
redis.register_function('f', function() return {type(redis.replicate_commands), type(redis.register_function), cjson.encode({}), math.max(1, 2)} end)
local r = redis r.register_function('f', function() r.register_function('g', type) end)
redis.log(redis.LOG_DEBUG, redis.REDIS_VERSION) redis.register_function(1, function() end)
return 1
return (
x = 1
local t = nil return t.x
redis.call('PING')
redis.setresp(3)
math.random()
error('text')
redis.x = 1
redis.register_function()
redis.register_function('f')
redis.register_function('f', 1)
redis.register_function({}, function() end)
redis.register_function('a-b', function() end)
redis.register_function('f', function() end) redis.register_function('f', function() end)
redis.register_function{}
redis.register_function{1}
redis.register_function{[true] = 1}
redis.register_function{function_name = 'f'}
redis.register_function{function_name = {}}
redis.register_function{callback = 1}
redis.register_function{description = {}}
redis.register_function{flags = 1}
redis.register_function{flags = {'nosuch'}}
