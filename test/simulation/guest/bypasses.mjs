// Prints each path from a built-in module or a global to a function that dsys has replaced, and to a variant
// that is attached to one. It calls none of them.

import { builtinModules } from 'node:module';

const targets = new Map();
globalThis.Proxy = new Proxy(Proxy, {
  construct(Real, [target, handler]) {
    const proxy = new Real(target, handler);
    targets.set(proxy, target);
    return proxy;
  },
});
const load = (name) => import(`../../../dist/src/simulation/${name}.js`);
const { isReplacement } = await load('guest/replacement');
const { builtInModule } = await load('runtime/unsupported-apis');
(await load('runtime/runtime')).installRuntime();

const harmless = [
  // Methods that are replaced for only one of the objects that inherit them, such as `process`.
  /\.(on|addListener|prependListener|removeAllListeners|emit|write|alloc|free)$/,
  /TLSSocket\.prototype\.(renegotiate|exportKeyingMaterial)$/,
  // Base classes whose replacement only adds a timestamp or a warning.
  /(Event|ClientRequest|ServerResponse)\.__proto__$|\.OutgoingMessage$/,
  // Static functions that only compute, or that call the replacement.
  /Date\.(parse|UTC)$|AsyncLocalStorage\.(bind|snapshot)$|^fs\.exists\./,
];

const names = builtinModules
  .map((name) => name.replace('node:', ''))
  .filter((name) => name !== 'test');
const roots = new Map([
  [globalThis, 'globalThis'],
  ...names.map((name) => [builtInModule(name), name]),
]);
const originals = new Set(
  [...targets.keys()].filter(isReplacement).map((proxy) => targets.get(proxy)),
);
const paths = new Map(roots);
for (const [owner, start] of paths)
  for (const [key, value] of membersOf(owner)) {
    const path = `${start}.${String(key)}`;
    const isAttached = isReplacement(owner) && key !== '__proto__' && typeof value === 'function';
    if (originals.has(value) || (isAttached && !isReplacement(value))) {
      if (!harmless.some((pattern) => pattern.test(path))) console.log(path);
    } else if (Object(value) === value && !paths.has(value) && key !== '_cache')
      paths.set(value, path);
  }

/** Most getters need an instance, so only those of modules, globals and replacements are read. */
function* membersOf(owner) {
  yield ['__proto__', Object.getPrototypeOf(owner)];
  const readsGetters = roots.has(owner) || isReplacement(owner);
  for (const key of Reflect.ownKeys(owner))
    yield [key, readsGetters ? owner[key] : Object.getOwnPropertyDescriptor(owner, key).value];
}
