// The Lua program that compiles and runs scripts. It gives them the globals of Redis, behind read-only
// proxies, so that one script cannot change what the next one finds.

/**
 * Gets the libraries. Returns a function that takes the name of an action and its arguments, and returns
 * `true, result` or `false, error, source, line`.
 */
export const sandbox = `
local libraries = ...
local globals, targets = {}, {}

local function refuse() error('Attempt to modify a readonly table', 2) end
local emptyMetatable = {}

local function readonly(target, proxy)
  proxy = proxy or {}
  targets[proxy] = target
  return setmetatable(proxy, {__index = target, __newindex = refuse, __metatable = emptyMetatable})
end
readonly({}, emptyMetatable)

local function guarded(change)
  return function(target, ...)
    if targets[target] then error('Attempt to modify a readonly table', 0) end
    return change(target, ...)
  end
end

for name in ([[_VERSION assert collectgarbage error gcinfo getmetatable ipairs next pairs rawequal
    rawget select tonumber tostring type unpack xpcall]]):gmatch('%S+') do
  globals[name] = _G[name]
end
globals.rawset, globals.setmetatable = guarded(rawset), guarded(setmetatable)
table.insert = guarded(table.insert)
math.random, math.randomseed = libraries.math.random, libraries.math.randomseed
for name in ('coroutine math string table'):gmatch('%S+') do libraries[name] = _G[name] end
for name, library in pairs(libraries) do globals[name] = readonly(library) end
getmetatable('').__metatable = readonly({__index = globals.string})

local environment = readonly(setmetatable(globals, {__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end}))
globals._G = environment

-- Lua does not verify bytecode, so only text is compiled.
function globals.loadstring(source, name)
  if string.byte(source) == 27 then source = ' ' .. source end
  local chunk, problem = loadstring(source, name)
  if chunk then return setfenv(chunk, environment) end
  return nil, problem
end

local function withPlainError(succeeded, ...)
  local problem = ...
  if not succeeded and type(problem) == 'table' and type(problem.err) == 'string' then
    return false, problem.err
  end
  return succeeded, ...
end
function globals.pcall(...) return withPlainError(pcall(...)) end

local function locate(problem)
  local level, frame = 2, debug.getinfo(2, 'Sl')
  while frame and (frame.currentline < 0 or frame.source == '=dsys') do
    level = level + 1
    frame = debug.getinfo(level, 'Sl')
  end
  if type(problem) ~= 'table' then problem = tostring(problem) end
  return {problem, frame and frame.source, frame and frame.currentline}
end

local function attempt(work)
  local succeeded, result = xpcall(work, locate)
  if succeeded or type(result) ~= 'table' then return succeeded, result end
  return false, unpack(result, 1, 3)
end

-- By the hash of their source: a script, or a table with the functions of a library.
local compiled, actions = {}, {}

function actions.compile(hash, source, isLibrary)
  local chunk, problem = globals.loadstring(source, isLibrary and '@user_function' or '@user_script')
  if not chunk then return false, problem end
  compiled[hash] = isLibrary and {} or chunk
  if not isLibrary then return true end
  local registered = {}
  function libraries.redis.register_function(given, callback)
    if type(given) ~= 'table' then given = {function_name = given, callback = callback} end
    if type(given.function_name) ~= 'string' or type(given.callback) ~= 'function' then
      error('redis.register_function needs a name and a function', 0)
    end
    if compiled[hash][given.function_name] then error('Function already exists in the library', 0) end
    compiled[hash][given.function_name] = given.callback
    registered[#registered + 1] = given
  end
  local succeeded, problem = attempt(chunk)
  libraries.redis.register_function = nil
  return succeeded, succeeded and registered or problem
end

function actions.run(hash, name, keys, args, seed)
  local program = compiled[hash]
  math.randomseed(seed)
  globals.KEYS, globals.ARGV = keys, args
  if type(program) == 'function' then return attempt(program) end
  return attempt(function() return program[name](keys, args) end)
end

return function(action, ...) return actions[action](...) end
`;
