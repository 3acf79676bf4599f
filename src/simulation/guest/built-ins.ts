// Every built-in module and global of Node.js, and what it is to a guest:
//
//   pure       It depends only on its arguments, on simulated functions, or on fixed facts about the machine.
//   simulated  dsys replaces it, or the functions in which it ends.
//   refused    Using it ends the test, with its name and the hint under which it is listed.
//   real       It cannot be simulated, and changes nothing outside the program. Repeated runs show whether
//              the program depends on it.
//
// unsupported-apis.ts makes its refusals from these tables. A test fails when the running Node.js has a
// module, a global, or a function in a mixed module that is not listed.

/** Space-separated lists of names. For a module, only its functions and classes are listed. */
export interface Members {
  readonly pure?: string;
  readonly simulated?: string;
  readonly real?: string;
  /** The refused names, by the hint that is shown. `*` stands for all names that are not listed. */
  readonly refused?: { readonly [Hint in keyof typeof hints]?: string };
}

export const hints = {
  addons: 'use a package in pure JavaScript',
  dns: 'use dns.lookup with the name of a program',
  exit: 'return from the program, or call crash()',
  files: 'read or list the files with other functions of node:fs',
  host: 'leave this call out when the program is tested, because it would affect the test runner',
  http2: 'use HTTP/1.1',
  listen: 'pass the port to server.listen',
  loaders: 'compile or bundle the program first, and simulate the result',
  signals:
    'signal only the program itself; programs in sharedDisk can also send each other the signal 0',
  channels: 'pass messages with an EventEmitter',
  processes: 'run the other program as a simulated one, or leave it out',
  sqlite: 'open each file as a database of its own, and copy it with node:fs while it is closed',
  storage: 'keep the data in a file, or in a Map',
  terminal: 'use process.stdin and process.stdout',
  tests: 'call simulate inside the test, and not the other way around',
  timers: 'wait with a timer',
  transports: 'make the program a file, in which the transports of pino work',
  udp: 'use TCP',
  unknown: 'this version of dsys does not know it; update dsys, or do without it',
  wasi: 'use a build of the module that calls node:fs',
} as const;

/** The modules whose members all belong to the same category. */
export const wholeModules: Members = {
  pure: `assert assert/strict constants events path path/posix path/win32 punycode querystring readline
    readline/promises sea stream stream/consumers stream/promises stream/web string_decoder sys test/reporters
    url util/types _stream_duplex _stream_passthrough _stream_readable _stream_transform _stream_wrap
    _stream_writable _tls_common`,
  simulated: `async_hooks buffer console diagnostics_channel domain http https timers timers/promises tls
    zlib _http_agent _http_client _http_common _http_incoming _http_outgoing _http_server _tls_wrap`,
};

const dns: Members = {
  pure: 'getDefaultResultOrder getServers',
  simulated: 'Resolver lookup resolve4 resolve6 setDefaultResultOrder',
  refused: { dns: '*' },
};

const resolver: Members = { simulated: 'resolve4 resolve6', refused: { dns: '*' } };

const inspector: Members = {
  pure: 'url',
  real: 'Session',
  refused: { host: '*' },
};

const util: Members = {
  pure: `MIMEParams MIMEType TextDecoder TextEncoder aborted callbackify convertProcessSignalToExitCode debug
    debuglog deprecate diff format formatWithOptions getCallSite getCallSites getSystemErrorMap
    getSystemErrorMessage getSystemErrorName inherits inspect isArray isBoolean isBuffer isDate
    isDeepStrictEqual isError isFunction isNull isNullOrUndefined isNumber isObject isPartialDeepStrictEqual
    isPrimitive isRegExp isString isSymbol isUndefined log markPromiseAsHandled parseEnv promisify
    stripVTControlCharacters styleText toUSVString transferableAbortController transferableAbortSignal
    _errnoException _exceptionWithHostPort _extend`,
  simulated: 'parseArgs',
  refused: { host: 'setTraceSigInt', timers: 'debounce throttle' },
};

const fileFunctions = `access appendFile chmod chown copyFile cp lchown link lstat lutimes mkdir mkdtemp open
  opendir readdir readFile readlink realpath rename rm rmdir stat statfs symlink truncate unlink utimes
  writeFile`;
const descriptorFunctions = `close exists fchmod fchown fdatasync fstat fsync ftruncate futimes read readv
  write writev`;

export const mixedModules: Readonly<Record<string, Members>> = {
  child_process: { refused: { processes: '*' } },
  cluster: { pure: 'setupMaster setupPrimary', refused: { processes: 'fork disconnect Worker' } },
  crypto: {
    pure: `Certificate Cipher Cipheriv Decipher Decipheriv Hash Hmac KeyObject Verify X509Certificate
      argon2Sync checkPrimeSync createCipher createCipheriv createDecipher createDecipheriv createHash
      createHmac createMac createPrivateKey createPublicKey createSecretKey createVerify getCipherInfo
      getCiphers getCurves getFips getHashes getMacs hash hkdfSync parsePKCS12 pbkdf2Sync privateDecrypt
      privateEncrypt publicDecrypt scryptSync secureHeapUsed timingSafeEqual`,
    simulated: `argon2 checkPrime decapsulate diffieHellman getRandomValues hkdf pbkdf2 prng pseudoRandomBytes
      randomBytes randomFill randomFillSync randomInt randomUUID randomUUIDv7 rng scrypt verify`,
    // These functions take their random numbers from OpenSSL, so they cannot be simulated.
    real: `DiffieHellman DiffieHellmanGroup ECDH Sign createDiffieHellman createDiffieHellmanGroup createECDH
      createSign encapsulate generateKey generateKeyPair generateKeyPairSync generateKeySync generatePrime
      generatePrimeSync getDiffieHellman publicEncrypt sign`,
    refused: { host: 'setEngine setFips' },
  },
  dgram: { refused: { udp: '*' } },
  dns,
  'dns/promises': dns,
  ffi: { refused: { addons: '*' } },
  fs: {
    pure: 'Dir Dirent Stats',
    simulated: `${`${fileFunctions} ${descriptorFunctions}`.replaceAll(/\w+/g, '$& $&Sync')} createReadStream
      createWriteStream FileReadStream FileWriteStream ReadStream Utf8Stream WriteStream
      unwatchFile watch watchFile _toUnixTimestamp`,
    refused: { files: '*' },
  },
  'fs/promises': { simulated: `${fileFunctions} lchmod watch`, refused: { files: '*' } },
  http2: {
    pure: `Http2ServerRequest Http2ServerResponse getDefaultSettings getPackedSettings getUnpackedSettings`,
    refused: { http2: '*' },
  },
  inspector,
  'inspector/promises': inspector,
  module: {
    pure: `SourceMap findPackageJSON findSourceMap getCompileCacheDir getSourceMapsSupport isBuiltin
      stripTypeScriptTypes wrap _debug _findPath _nodeModulePaths _readPackage _resolveLookupPaths`,
    simulated: `Module createRequire enableCompileCache flushCompileCache runMain setSourceMapsSupport
      syncBuiltinESMExports _initPaths _load _preloadModules _resolveFilename _stat`,
    refused: { loaders: 'register registerHooks' },
  },
  net: {
    pure: `BlockList SocketAddress getDefaultAutoSelectFamily getDefaultAutoSelectFamilyAttemptTimeout isIP
      isIPv4 isIPv6 _normalizeArgs _setSimultaneousAccepts`,
    simulated: `Server Socket Stream connect createConnection createServer setDefaultAutoSelectFamily
      setDefaultAutoSelectFamilyAttemptTimeout`,
    refused: { listen: 'BoundSocket _TransferredBoundSocket _createServerHandle' },
  },
  os: {
    pure: `arch availableParallelism endianness machine platform release totalmem type userInfo version`,
    simulated: `cpus freemem getPriority homedir hostname loadavg networkInterfaces setPriority tmpdir
      uptime`,
  },
  perf_hooks: {
    pure: `Performance PerformanceEntry PerformanceMeasure PerformanceObserverEntryList
      PerformanceResourceTiming createHistogram importHistogram`,
    simulated:
      'PerformanceMark PerformanceObserver eventLoopUtilization monitorEventLoopDelay timerify',
    refused: { timers: 'createSlidingWindowHistogram' },
  },
  // A program that is a file has its own `exit` and `abort`, and can send signals to itself.
  process: {
    pure: `assert binding constrainedMemory getegid geteuid getgid getgroups getuid ref unref _linkedBinding
      _rawDebug _startProfilerIdleNotifier _stopProfilerIdleNotifier`,
    simulated: `availableMemory chdir cpuUsage cwd dlopen emitWarning getActiveResourcesInfo getBuiltinModule
      hasUncaughtExceptionCaptureCallback hrtime kill loadEnvFile memoryUsage nextTick resourceUsage
      setSourceMapsEnabled threadCpuUsage umask uptime _getActiveHandles _getActiveRequests`,
    refused: {
      exit: 'abort exit reallyExit',
      host: `addUncaughtExceptionCaptureCallback initgroups setegid seteuid setgid setgroups setuid
        setUncaughtExceptionCaptureCallback _debugEnd _fatalException _tickCallback`,
      processes: 'execve _debugProcess',
      signals: '_kill',
      terminal: 'openStdin',
    },
  },
  repl: { pure: 'Recoverable isValidSyntax writer', refused: { terminal: 'REPLServer start' } },
  sqlite: {
    pure: 'Session Statement StatementSync',
    simulated: 'Database DatabaseSync',
    refused: { sqlite: '*' },
  },
  test: {
    pure: 'getTestContext',
    simulated: 'after afterEach before beforeEach describe it only skip suite test todo',
    refused: { tests: '*' },
  },
  trace_events: { pure: 'getEnabledCategories', refused: { host: 'createTracing' } },
  tty: { simulated: 'isatty', refused: { terminal: 'ReadStream WriteStream' } },
  util,
  v8: {
    pure: `DefaultDeserializer DefaultSerializer Deserializer Serializer cachedDataVersionTag deserialize
      isStringOneByteRepresentation serialize`,
    simulated: `getCppHeapStatistics getHeapCodeStatistics getHeapSpaceStatistics getHeapStatistics
      setFlagsFromString`,
    refused: { host: '*' },
  },
  vm: {
    pure: 'compileFunction createScript isContext runInContext runInThisContext',
    simulated: 'Script createContext runInNewContext',
    refused: { host: 'measureMemory' },
  },
  wasi: { refused: { wasi: '*' } },
  worker_threads: {
    pure: `MessagePort getEnvironmentData isMarkedAsUntransferable markAsUncloneable markAsUntransferable`,
    simulated: 'BroadcastChannel',
    refused: { processes: '*' },
  },
};

/**
 * Objects nested in a module or a global. Their members are not listed completely, but all refused ones are.
 * The prototypes stop the objects and functions that a package has kept from before the simulation.
 */
export const innerObjects: Readonly<Record<string, Members>> = {
  Atomics: { refused: { timers: 'wait waitAsync' } },
  'BroadcastChannel.prototype': { refused: { channels: 'postMessage' } },
  'child_process.ChildProcess.prototype': { refused: { processes: 'spawn' } },
  'dgram.Socket.prototype': { refused: { udp: 'bind connect send' } },
  'dns.Resolver.prototype': resolver,
  'dns.promises.Resolver.prototype': resolver,
  'navigator.locks': { refused: { processes: 'query request' } },
  'navigator.locks.constructor.prototype': { refused: { processes: 'query request' } },
  'process.finalization': { refused: { host: 'register registerBeforeExit' } },
  'process.report': { real: 'getReport', refused: { host: 'writeReport' } },
};

export const globals: Members = {
  pure: `AbortController AggregateError Array ArrayBuffer AsyncDisposableStack BigInt BigInt64Array
    BigUint64Array Blob Boolean Buffer ByteLengthQueuingStrategy CloseEvent CountQueuingStrategy CryptoKey
    DOMException DataView DisposableStack Error ErrorEvent EvalError EventTarget Float16Array Float32Array
    Float64Array FormData Function Headers Infinity Int16Array Int32Array Int8Array Iterator JSON Map
    MessageEvent MessagePort NaN Navigator Number Object Performance PerformanceEntry PerformanceMeasure
    PerformanceObserverEntryList PerformanceResourceTiming Promise Proxy QuotaExceededError RangeError
    ReadableByteStreamController ReadableStream ReadableStreamBYOBReader ReadableStreamBYOBRequest
    ReadableStreamDefaultController ReadableStreamDefaultReader ReferenceError Reflect RegExp Request Response
    Set SharedArrayBuffer Storage String SuppressedError Symbol SyntaxError TextDecoder TextDecoderStream
    TextEncoder TextEncoderStream TransformStream TransformStreamDefaultController TypeError URIError URL
    URLPattern URLSearchParams Uint16Array Uint32Array Uint8Array Uint8ClampedArray WeakMap WeakSet
    WritableStream WritableStreamDefaultController WritableStreamDefaultWriter atob btoa decodeURI
    decodeURIComponent encodeURI encodeURIComponent escape eval isFinite isNaN parseFloat parseInt
    structuredClone undefined unescape Atomics navigator`,
  simulated: `AbortSignal BroadcastChannel CompressionStream Crypto CustomEvent Date DecompressionStream Event
    EventSource File FinalizationRegistry Intl Math PerformanceMark PerformanceObserver SubtleCrypto Temporal
    WeakRef WebAssembly WebSocket clearImmediate clearInterval clearTimeout console crypto fetch global
    globalThis performance process queueMicrotask setImmediate setInterval setTimeout`,
  refused: {
    channels: 'MessageChannel',
    processes: 'Worker',
    storage: 'localStorage sessionStorage',
  },
};

export function namesIn(list = ''): readonly string[] {
  return list.split(/\s+/).filter((name) => name !== '');
}

/** Returns all names that are listed explicitly, leaving out wildcards. */
export function listedNames({ pure, simulated, real, refused = {} }: Members): readonly string[] {
  const all = [pure, simulated, real, ...Object.values(refused)].flatMap((list) => namesIn(list));
  return all.filter((name) => !name.endsWith('*'));
}
