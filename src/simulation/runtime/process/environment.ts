// `process.env` of a simulated process, which stores only strings, as the real one does.

/** The object behind each proxy that stands for environment variables. */
const targets = new WeakMap<object, object>();

/** `onTimeZone` is called after each change of the variable TZ. */
export function createEnvironment(
  initial: NodeJS.ProcessEnv,
  onTimeZone: (zone: string | undefined) => void,
): NodeJS.ProcessEnv {
  const variables = { ...initial };
  for (const name in variables) {
    const value = variables[name];
    if (value === undefined) delete variables[name];
    else if (typeof value !== 'string') variables[name] = String(value);
  }
  const set = (_: object, name: string | symbol, value: unknown): true => {
    // A template rejects a symbol with the same TypeError as Node.js.
    const key = `${name as string}`;
    const text = `${value}`;
    if (key !== '') variables[key] = text;
    if (key === 'TZ') onTimeZone(text);
    return true;
  };
  return environmentProxy(variables, {
    set,
    defineProperty: (_, name, descriptor) => set(variables, name, valueIn(descriptor)),
    deleteProperty(_, name) {
      Reflect.deleteProperty(variables, name);
      if (name === 'TZ') onTimeZone(undefined);
      return true;
    },
    preventExtensions: () => false,
  });
}

export function environmentProxy(
  variables: NodeJS.ProcessEnv,
  handler: ProxyHandler<NodeJS.ProcessEnv>,
): NodeJS.ProcessEnv {
  const proxy = new Proxy(variables, handler);
  targets.set(proxy, variables);
  return proxy;
}

/** Unwraps a simulated `process.env`, because `structuredClone` accepts the real one but rejects proxies. */
export function withoutEnvironmentProxy(value: unknown): unknown {
  return targets.get(value as object) ?? value;
}

function valueIn(descriptor: PropertyDescriptor): unknown {
  const { configurable, enumerable, writable, get, set } = descriptor;
  if (configurable && enumerable && writable) return descriptor.value;
  const message =
    (get ?? set)
      ? "'process.env' does not accept an accessor(getter/setter) descriptor"
      : "'process.env' only accepts a configurable, writable, and enumerable data descriptor";
  throw Object.assign(new TypeError(message), { code: 'ERR_INVALID_OBJECT_DEFINE_PROPERTY' });
}
