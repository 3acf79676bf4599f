// The usual use of each package: `node examples.mjs NAME URL`. It runs where the packages are installed, and
// asks its parent (packages.test.ts) to kill the leader.

import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';

const [name, url] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(new URL(url).port) };
const hourMs = 3_600_000;

const load = async (module) => (await import(module)).default;
const ioredis = async () => new (await load('ioredis'))(url);
const nodeRedis = async () => (await import('redis')).createClient({ url }).connect();
const keyvStore = async () => new (await load('@keyv/redis'))(url);
const upTo = (count) => Array.from({ length: count }, (_, at) => at);

/** Repeats a step before, while and after the leader is killed. Returns how often. */
async function throughFailover(step) {
  let count = 0;
  let end = Infinity;
  process.once('message', () => {
    end = count + 5;
  });
  for (; count < end; count++) {
    if (count === 3) process.send('kill the leader');
    await step(count);
  }
  return count;
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

async function caches(cache) {
  await Promise.all(upTo(300).map((at) => cache.set(`item${at}`, { at })));
  deepEqual(await cache.get('item7'), { at: 7 });
  await cache.clear();
  equal((await cache.get('item7')) ?? null, null);
}

async function cachesPages(create) {
  const cache = create({ client: await nodeRedis(), keyPrefix: 'pages:', timeoutMs: hourMs });
  const lifespan = { expireAt: Math.floor((Date.now() + hourMs) / 1000) };
  await cache.set('home', {
    value: { kind: 'FETCH' },
    tags: ['news'],
    lastModified: Date.now(),
    lifespan,
  });
  deepEqual((await cache.get('home', { implicitTags: [] })).tags, ['news']);
  await cache.revalidateTag('news');
  equal(await cache.get('home', { implicitTags: [] }), null);
}

const limit = 1_000_000;

/** `request` returns how many are left. Each must count exactly once. */
function limits(request) {
  return throughFailover(async (count) => equal(Number(await request()), limit - count - 1));
}

/** `acquire` rejects if the lock is held, and returns what releases it. */
function excludes(acquire) {
  return throughFailover(async () => {
    const release = await acquire();
    await rejects(acquire());
    await release();
  });
}

async function broadcasts(adapter) {
  const { Server } = await import('socket.io');
  const { io } = await import('socket.io-client');
  const http = createServer();
  new Server(http, { adapter: await adapter() });
  const other = new Server({ adapter: await adapter() });
  const client = io(await listen(http));
  const next = (event) => new Promise((resolve) => client.once(event, resolve));
  // An adapter does not say when it has begun to listen.
  const greeting = setInterval(() => other.emit('hello'), 50);
  await next('hello');
  clearInterval(greeting);
  await throughFailover(async (count) => {
    other.emit('news', count);
    equal(await next('news'), count);
  });
}

const examples = {
  async ioredis() {
    const redis = await ioredis();
    await redis.zadd('ranking', 2, 'b', 1, 'a');
    deepEqual((await redis.zrange('ranking', 0, -1, 'WITHSCORES')).flat().map(String), [
      'a',
      '1',
      'b',
      '2',
    ]);
  },
  async redis() {
    const redis = await nodeRedis();
    await redis.hSet('user', { name: 'Zoë' });
    deepEqual({ ...(await redis.hGetAll('user')) }, { name: 'Zoë' });
  },
  keyv: async () => caches(new (await load('keyv'))(await keyvStore())),
  async 'cache-manager'() {
    const { createCache } = await import(name);
    const { createKeyv } = await import('@keyv/redis');
    await caches(createCache({ stores: [createKeyv(url)], ttl: hourMs }));
  },
  cacheable: async () => caches(new (await import(name)).Cacheable({ primary: await keyvStore() })),
  async unstorage() {
    const driver = (await load('unstorage/drivers/redis'))({ url, base: 'app' });
    await caches((await import(name)).createStorage({ driver }));
  },
  async 'connect-redis'() {
    const store = new (await import(name)).RedisStore({ client: await nodeRedis() });
    const app = (await load('express'))();
    app.use(
      (await load('express-session'))({
        store,
        secret: 'test',
        resave: false,
        saveUninitialized: false,
      }),
    );
    app.get('/', ({ session }, response) => {
      session.views = (session.views ?? 0) + 1;
      response.json(session.views);
    });
    const address = await listen(createServer(app));
    const first = await fetch(address);
    equal(await first.json(), 1);
    equal(
      await (await fetch(address, { headers: { cookie: first.headers.get('set-cookie') } })).json(),
      2,
    );
  },
  async '@fastify/redis'() {
    const app = (await load('fastify'))();
    await app.register(await load(name), { url });
    app.get('/', () => app.redis.incr('views'));
    equal((await app.inject('/')).body, '1');
  },
  async 'rate-limiter-flexible'() {
    const limiter = new (await import(name)).RateLimiterRedis({
      storeClient: await ioredis(),
      points: limit,
      duration: 3600,
    });
    await limits(async () => (await limiter.consume('ann')).remainingPoints);
    await rejects(limiter.consume('ann', limit), { remainingPoints: 0 });
  },
  async 'rate-limit-redis'() {
    const redis = await nodeRedis();
    const store = new (await import(name)).RedisStore({
      sendCommand: (...words) => redis.sendCommand(words),
    });
    const app = (await load('express'))().use(
      (await load('express-rate-limit'))({ store, limit, windowMs: hourMs }),
    );
    const address = await listen(createServer(app));
    await limits(async () =>
      (await fetch(address, { method: 'HEAD' })).headers.get('x-ratelimit-remaining'),
    );
  },
  async '@fastify/rate-limit'() {
    const app = (await load('fastify'))();
    await app.register(await load(name), {
      redis: await ioredis(),
      max: limit,
      timeWindow: hourMs,
    });
    app.get('/', () => 'hello');
    await limits(async () => (await app.inject('/')).headers['x-ratelimit-remaining']);
  },
  async redlock() {
    const redlock = new (await load(name))([await ioredis()], { retryCount: 0 });
    await excludes(() => redlock.lock('account', hourMs).then((lock) => () => lock.unlock()));
  },
  async '@sesamecare-oss/redlock'() {
    const redlock = new (await import(name)).Redlock([await ioredis()], { retryCount: 0 });
    await excludes(() => redlock.acquire(['account'], hourMs).then((lock) => () => lock.release()));
  },
  async 'redis-semaphore'() {
    const { Mutex, Semaphore } = await import(name);
    const redis = await ioredis();
    const options = { acquireAttemptsLimit: 1, lockTimeout: hourMs };
    const seat = () => new Semaphore(redis, 'seats', 2, options).tryAcquire();
    deepEqual([await seat(), await seat(), await seat()], [true, true, false]);
    await excludes(async () => {
      const mutex = new Mutex(redis, 'account', options);
      await mutex.acquire();
      return () => mutex.release();
    });
  },
  '@socket.io/redis-adapter': () =>
    broadcasts(async () =>
      (await import(name)).createAdapter(await nodeRedis(), await nodeRedis()),
    ),
  '@socket.io/redis-streams-adapter': () =>
    broadcasts(async () => (await import(name)).createAdapter(await ioredis())),
  async 'graphql-redis-subscriptions'() {
    const pubsub = new (await import(name)).RedisPubSub({
      publisher: await ioredis(),
      subscriber: await ioredis(),
    });
    const message = new Promise((resolve) =>
      pubsub.subscribe('changed', resolve).then(() => pubsub.publish('changed', { id: 1 })),
    );
    deepEqual(await message, { id: 1 });
  },
  '@neshca/cache-handler': async () => cachesPages(await load(`${name}/redis-strings`)),
  '@fortedigital/nextjs-cache-handler': async () =>
    cachesPages(await load(`${name}/redis-strings`)),
  async 'bee-queue'() {
    const queue = new (await load(name))('squares', { redis: connection });
    const job = await queue.createJob({ number: 3 }).save();
    queue.process(async ({ data }) => data.number ** 2);
    deepEqual(await once(job, 'succeeded'), [9]);
  },
  async bull() {
    const queue = new (await load(name))('squares', url);
    queue.process(async ({ data }) => data.number ** 2);
    equal(await (await queue.add({ number: 3 }, { delay: 10 })).finished(), 9);
  },
  async bullmq() {
    const { Queue, QueueEvents, Worker } = await import(name);
    const queue = new Queue('squares', { connection });
    const events = new QueueEvents('squares', { connection, lastEventId: '0' });
    const square = async ({ data, opts, attemptsMade }) => {
      ok(attemptsMade + 1 >= opts.attempts, 'only the last attempt succeeds');
      return data.number ** 2;
    };
    new Worker('squares', square, { connection, concurrency: 4 });
    const kinds = [{}, { delay: 10 }, { priority: 1 }, { attempts: 2 }];
    const rounds = await throughFailover(async (number) => {
      const jobs = await queue.addBulk(
        kinds.map((opts) => ({ name: 'square', data: { number }, opts })),
      );
      for (const job of jobs) equal(await job.waitUntilFinished(events), number ** 2);
    });
    equal(await queue.getCompletedCount(), rounds * kinds.length);
  },
};

await examples[name]();
process.send('done');
