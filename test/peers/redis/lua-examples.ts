// Scripts, one a line, whose replies must be the same as those of Redis. They get the key `k` and the
// arguments `5` and some bytes.

export const luaExamples = String.raw`
return {KEYS, ARGV, 1.9, -1.9, true, false, 'x', nil, 'lost'}
return {_VERSION, tostring(10 / 2), 2^53 .. '', 1e15 .. '', 7 % -3, string.format('%d %5.2f', 3.7, 1/3)}
return {{ok = 'fine'}, {err = 'MY error'}, {double = 0.1}, {map = {a = 1}}, {set = {b = true}}}
return {{big_number = '12'}, {verbatim_string = {format = 'md', string = 'x'}}, tostring}
return {redis.status_reply('A'), redis.error_reply('B c'), redis.error_reply('d'), redis.sha1hex('')}
return redis.error_reply(1)
return {redis.call('set', KEYS[1], ARGV[2]), redis.call('get', KEYS[1]), redis.call('get', 'none')}
redis.call('rpush', 'numbers', 0.1, 1e17, 2^53, -3, 1/3) return redis.call('lrange', 'numbers', 0, -1)
redis.call('set', 'kept', 1) redis.call('lpush', 'kept', 1)
return redis.call('get', redis.call('get', 'kept') == '1' and 'k' or 'none')
return {redis.pcall('incr', 'k'), redis.pcall('nonsense'), redis.pcall('get'), redis.pcall('get', {})}
return {redis.pcall(), redis.pcall('multi'), redis.pcall('blpop', 'a', 0), redis.pcall('eval', '', 0)}
return {pcall(redis.call, 'incr', 'k')}
return {redis.call('keys', 'kep*'), redis.call('del', 'kept'), redis.call('keys', 'kep*')}
redis.call('zadd', 'z', 1.5, 'a') return redis.call('zrange', 'z', 0, -1, 'withscores')
redis.setresp(3) return {redis.call('zrange', 'z', 0, -1, 'withscores'), true, false}
redis.setresp(3) redis.call('hset', 'h', 'a', 1) return {redis.call('hgetall', 'h'), redis.call('get', 'no')}
return coroutine.wrap(function() coroutine.yield(redis.call('hlen', 'h')) end)()
redis.setresp(4)
error('plain')
error({err = 'MY table'})
return nil + 1
return (
return missing
created = 1
redis.call = nil
string.rep = nil
rawset(_G, 'a', 1)
return os.time()
return io
return require
return loadstring('return KEYS[1]')()
return loadstring(string.dump(function() end))()
local function deeper() return 1 + deeper() end return deeper()
return cjson.encode({1, 'a/b\n\1\127', {}, {x = cjson.null}, true, 0.1, 1e20, 2^53, ARGV[2]})
return cjson.encode({[1] = 1, [4] = 2})
return cjson.encode({[100] = 1})
return cjson.encode({f = tostring})
return cjson.encode(1 / 0)
local loop = {} loop[1] = loop return cjson.encode(loop)
return cjson.encode(cjson.decode(' {"name": "\\u00e9\\ud83d\\ude00\\t", "2": [1e2, null], "id": -0.5} '))
return cjson.decode('{"a": 1,}')
return cjson.decode('[1 2]')
return cjson.decode('nonsense')
return cjson.decode('"open')
return cjson.decode('')
return cjson.decode(false)
return cmsgpack.pack(1, -1, -33, 200, 70000, -70000, 2^40, 0.5, 0.1, 1/0, true, nil, {}, {1, {a = 'b'}})
return {cmsgpack.unpack(cmsgpack.pack(-5, 2^40, ARGV[2], string.rep('x', 300), {1, {2}}))}
return {cmsgpack.unpack_one('\1\2\3', 1), cmsgpack.unpack_limit('\1\2\3', 3)}
return cmsgpack.unpack('\147\1\192\3')[3]
return cmsgpack.unpack('\221\255\255\255\15')
return cmsgpack.unpack('\193')
return {bit.band(2^40 + 7, '13'), bit.bor(1, 2, 4), bit.bxor(5, 1), bit.bnot(0), bit.tobit(2.5)}
return {bit.lshift(1, 31), bit.rshift(-1, 4), bit.arshift(-16, 2), bit.rol(-2, 3), bit.ror(1, 1)}
return {bit.bswap(258), bit.tohex(255), bit.tohex(-1, -4)}
return bit.band({})
return {struct.pack('>I2<i3dsc2x', 258, -2, 0.5, 'a', 'bcd'), struct.size('>bHl')}
return {struct.unpack('>hBc0s', '\255\254\2abc\0')}
`
  .trim()
  .split('\n');
