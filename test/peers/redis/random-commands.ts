// Generates commands from a grammar. A few of them get a wrong word, or a key of another type.

import * as fc from 'fast-check';

/** What a word in capitals stands for. */
const vocabulary: Readonly<Record<string, string>> = {
  STR: 'a1 a2',
  LIST: 'l1 l2',
  HASH: 'h1 h2',
  SET: 's1 s2 s3',
  ZSET: 'z1 z2 z3',
  STREAM: 'x1 x2',
  KEY: 'a1 l1 h1 s1 z1 x1 other',
  TEXT: 'a b c d  \xff\x00\r\n 7 -3 1.5 9223372036854775807',
  INT: '0 1 2 3 -1 -2 -5 10',
  N: '1 2 3 4 5 6',
  LONG: '1 -7 9007199254740993 -9223372036854775808',
  FLOAT: '0.1 0.2 -1.5 3 1e3 5.0e-3 123456.789',
  SCORE: '0 1 2 2 3 0.1 -2.5 1e21 1e-7 inf -inf',
  BOUND: '-inf +inf 0 1 (1 2 (3 0.1',
  LEX: '- + [a (a [c (d',
  SIDE: 'left right',
  ID: '0 1 2-1 3 4-0 5 6 7 8-1 9',
  NEW: '1-* 2-* 3-* 4-* 5-* 6-* 7-* 8-* 9-* 5-1',
  EDGE: '- - + + 2 (3-0 5 (7',
  GROUP: 'g1 g1 g2',
};

/** `a/b` is a choice, `a,b` are two words, and `?` makes words optional. */
export const grammars = {
  strings: `
    set STR TEXT nx/xx? get? keepttl/ex,9000? | get STR | getset STR TEXT | setnx STR TEXT | getdel STR
    setex STR 9000/0 TEXT | psetex STR 9000000/-1 TEXT | getex STR persist/ex,9000? | append STR TEXT
    strlen STR | getrange/substr STR INT INT | setrange STR INT TEXT | incr/decr STR | mget KEY STR
    incrby/decrby STR LONG | incrbyfloat STR FLOAT | mset/msetnx STR TEXT STR,TEXT? | getbit STR INT
    setbit STR INT 0/1 | bitcount STR INT,INT? bit/byte? | lcs STR STR len/idx? minmatchlen,N? withmatchlen?`,
  keys: `
    set STR TEXT | rpush LIST N | hset HASH TEXT TEXT | sadd SET N | zadd ZSET N N | del/unlink KEY KEY?
    exists/touch KEY KEY? | type KEY | rename/renamenx KEY KEY | copy KEY KEY replace? db,0? | persist KEY
    expire KEY 9000/-1 nx/xx? | expireat/pexpireat KEY 1 | dbsize | keys l1*/h[1]`,
  hashes: `
    hset/hmset HASH TEXT TEXT TEXT,INT? | hsetnx HASH TEXT TEXT | hget/hexists/hstrlen HASH TEXT
    hdel/hmget HASH TEXT TEXT? | hgetall/hkeys/hvals/hlen HASH | hincrby HASH TEXT LONG
    hincrbyfloat HASH TEXT FLOAT | hscan HASH 0 match,[a-c]? count,INT? | hrandfield HASH 0/99 withvalues?`,
  lists: `
    lpush/rpush LIST TEXT N? N? | rpush LIST N N N N | lpushx/rpushx LIST TEXT | lpop/rpop LIST INT?
    llen LIST | lindex LIST INT | lrange/ltrim LIST INT INT | lrange LIST 0 -1 | lset/lrem LIST INT N
    linsert LIST before/after N TEXT | lpos LIST N rank,INT? count,INT? maxlen,INT? | rpoplpush LIST LIST
    lmove LIST LIST SIDE SIDE | lmpop 2 LIST LIST SIDE count,INT?`,
  sets: `
    sadd SET N INT? N? | srem/smismember SET N N? | smembers/scard SET | sismember SET N | smove SET SET N
    sunion/sinter/sdiff SET SET? SET? | sunionstore/sinterstore/sdiffstore SET SET SET?
    sintercard 2 SET SET limit,INT? | spop/srandmember SET 0/99 | sscan SET 0 match,[1-3]?
    sort/sort_ro SET desc? limit,INT,INT? get,#? store,LIST?`,
  'sorted sets': `
    zadd ZSET SCORE TEXT SCORE TEXT SCORE TEXT | zadd ZSET nx/xx? gt/lt? ch? incr? SCORE TEXT
    zincrby ZSET SCORE TEXT | zrem/zmscore ZSET TEXT TEXT? | zcard ZSET | zscore/zrank/zrevrank ZSET TEXT
    zrange/zrevrange ZSET INT INT rev? withscores? | zcount/zremrangebyscore ZSET BOUND BOUND
    zrange ZSET BOUND BOUND byscore rev? limit,INT,INT? withscores? | zremrangebyrank ZSET INT INT
    zrangebyscore/zrevrangebyscore ZSET BOUND BOUND withscores? limit,INT,INT? | zscan ZSET 0
    zrangestore ZSET ZSET INT INT byscore? rev? | zpopmin/zpopmax ZSET INT? | zadd lex 0 TEXT 0 TEXT
    zmpop 2 ZSET ZSET min/max count,INT? | zrangebylex/zrevrangebylex lex LEX LEX limit,INT,INT?
    zlexcount/zremrangebylex lex LEX LEX | zintercard 2 ZSET ZSET limit,INT? | zrandmember ZSET 0
    zunion/zinter/zdiff 2 ZSET ZSET/SET weights,N,N? aggregate,min/aggregate,max? withscores?
    zunionstore/zinterstore/zdiffstore ZSET 2 ZSET ZSET/SET`,
  streams: `
    xadd STREAM NEW TEXT TEXT | xadd STREAM nomkstream? maxlen,N/minid,ID? NEW a b | xlen STREAM
    xrange/xrevrange STREAM EDGE EDGE count,INT? | xdel STREAM ID ID? | xtrim STREAM maxlen/minid =/~? N
    xread count,INT? streams STREAM STREAM ID ID/$ | xgroup create STREAM GROUP 0/$/ID mkstream?
    xreadgroup group GROUP ann/bob count,N? noack? streams STREAM >/>/ID | xack STREAM GROUP ID ID?
    xpending STREAM GROUP | xinfo groups STREAM | xgroup setid STREAM GROUP ID entriesread,INT?
    xgroup createconsumer/delconsumer STREAM GROUP ann/bob | xgroup destroy STREAM g2 | xsetid STREAM ID
    xclaim STREAM GROUP ann/bob 0/9000000 ID ID force? justid?
    xautoclaim STREAM GROUP ann/bob 0 EDGE count,N? justid?`,
};

export function linesOf(text: string): string[] {
  return text.trim().split(/\s*[|\n]\s*/);
}

const joined = (parts: fc.Arbitrary<string[]>[]) => fc.tuple(...parts).map((all) => all.flat());

function wordsFor(term: string): fc.Arbitrary<string[]> {
  if (term.endsWith('?')) return fc.oneof(fc.constant<string[]>([]), wordsFor(term.slice(0, -1)));
  if (term.includes('/')) return fc.oneof(...term.split('/').map(wordsFor));
  if (term.includes(',')) return joined(term.split(',').map(wordsFor));
  return fc.constantFrom(...(vocabulary[term] ?? term).split(' ').map((word) => [word]));
}

/** The key `wrong` is meant to hold a string. */
export function randomCommands(grammar: string, count: number, seed: number): Promise<string[][]> {
  const right = fc.oneof(...linesOf(grammar).map((rule) => joined(rule.split(' ').map(wordsFor))));
  const mistaken = fc
    .tuple(right, fc.nat())
    // Redis gives a set a random order as soon as a member is no integer.
    .filter(([[name]]) => name !== 'sadd')
    // Ranges of members are only defined for the key whose scores are all equal.
    .filter(([words, at]) => words[1 + (at % words.length)] !== 'lex')
    .map(([words, at]) => words.toSpliced(1 + (at % words.length), 1, 'wrong'));
  const any = fc.oneof({ arbitrary: right, weight: 7 }, { arbitrary: mistaken, weight: 1 });
  return fc.sample(fc.noBias(any), { numRuns: count, seed });
}
