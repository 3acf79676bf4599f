# shellcheck shell=bash
# The stages of .ci/run. To add one, give it a row in list_stages and a function stage_NAME. The workflow in
# .github/workflows/ci.yml reads the same list.

source .ci/install.sh

# `commit` stages run without arguments, and `nightly` ones only by name or with `all`. To stay within 45 minutes, the
# slower tests of the test tools run at night. Stages that leave a core idle come before `long`, which does not, so
# that the simulator can use that core.
list_stages() {
  cat <<'STAGES'
tests        commit   npm test; the types of the tests, the linter, unused code
package      commit   the README's first commands, from a clone and a package
redis        commit   the gateway's Lua, pipelines and expiries, compared with a real Redis
page         commit   the page in Chromium: keys, replicas, the tour
postgres     commit   PostgreSQL and happy paths in the simulator
live         commit   happy paths on real processes: bugs, their fixes, safety
launcher     commit   power cuts and redirection, through real system calls
seeds        commit   the simulator, with seeds that are new for each commit
mutants      commit   a tenth of the mutants, chosen by the commit
recipe       commit   a second user is refused by each server; both engines agree
long         commit   the long tests, most of them with real processes
torture      commit   real clusters under load, faults and random commands
slow         nightly  the slowest of our own tests, and the large benchmarks
programs     nightly  bugs in users' programs are found, and correct ones pass
more-tools   nightly  the slower tests of postgres, live and launcher
stalls       nightly  the quick tests, with workers stopped at random moments
more-seeds   nightly  more new seeds, and known ones that cover every event
all-mutants  nightly  the simulator or a test finds every mutant
more-pages   nightly  the page in Chromium: failures, placement, lessons and large runs
more-postgres nightly PostgreSQL 16 to 18 in the simulator
corpus       nightly  small bugs and their corrected twins, simulated and live
peers        nightly  Redis, etcd, PostgreSQL, Prometheus and other languages
newer-etcd   nightly  the etcd tests on the newest version that Debian has
npm-packages nightly  published bugs of npm packages, and their fixes
versions     nightly  equal traces and the simulator's contracts on Node.js 26.0
tutorials    nightly  the tutorials as printed
examples     nightly  the manual's examples, with several test runners
exports      nightly  files of psql, sqlite3, etcdctl, Consul and LibreOffice
archive      nightly  the archive for classrooms, without npm and network
recipes      nightly  every recipe, with all anomalies and controls
load         nightly  failover, recovery, resizing and restarts under load
known-bugs   nightly  the suggested workload finds each --bug in 5 of 5 runs
lasting-faults nightly every verb during every lasting fault, on 3 and 5 nodes
STAGES
}

# `start_stage NAME WORK`. WORK is a temporary directory that all stages share.
start_stage() {
  stage=$1 work=$2 root=$PWD
  # Node.js reads these certificates at every start, and only npm needs them.
  [[ ! $stage =~ ^(page|more-.*|postgres|live|corpus|launcher|.*mutants|seeds|torture|known-bugs|lasting-faults)$ ]] ||
    unset NODE_EXTRA_CA_CERTS
  "stage_${stage//-/_}"
}

# Keeps the output of vitest, from which the summary counts the tests.
counted() {
  "$@" 2>&1 | tee -a "$work/$stage.tests"
}

vitest() {
  counted node node_modules/vitest/vitest.mjs run --config "$@"
}

bench() {
  printf '\n-- bench/%s\n' "$*"
  node "dist/bench/$1.js" --no-goals "${@:2}"
}

external_data_tests() {
  grep -rl --include '*.test.ts' "/external-data.ts'" test | sort
}

stage_tests() {
  counted npm test
  npm run --silent check
  npm run --silent check:unused
  npm run --silent check:unused -- --production --exclude exports
}

stage_long() {
  need lsof curl
  DSYS_TESTS=long vitest test/vitest.config.ts
}

stage_package() {
  expect_test_to_install
  git clone --quiet "$root" "$work/clone"
  cd "$work/clone"
  DSYS_HOME=$work/home-clone first_commands
  expect_tests_without_data
  cd "$work"
  # The command of docs/guide/installing.md.
  npm install --global --no-audit --no-fund --prefix "$work/prefix" "$(npm pack "git+file://$work/clone")"
  expect_bug_in_read_only_installation
  DSYS_HOME=$work/home-tarball "$work/prefix/bin/dsys" up --nodes 3
  DSYS_HOME=$work/home-tarball main_job "$work/prefix/bin/dsys"
  DSYS_HOME=$work/home-demo "$work/prefix/bin/dsys" demo
}

# Root can write any file, so it runs the commands as the user nobody.
expect_bug_in_read_only_installation() (
  dsys=(env "DSYS_HOME=$work/open/home" "$work/prefix/bin/dsys")
  [ "$(id -u)" -ne 0 ] || dsys=(setpriv --reuid 65534 --regid 65534 --clear-groups "${dsys[@]}")
  chmod a+x "$work"
  mkdir -m 777 "$work/open"
  chmod -R a-w "$work/prefix"
  trap '"${dsys[@]}" down; chmod -R u+w "$work/prefix"' EXIT
  step 'up --bug stale-read --timeout 3m' 'BUG'
)

# The stage `tests` runs the tests themselves. Here npm has no packages to install from, so it must fail at that step.
expect_test_to_install() {
  local output
  git clone --quiet "$root" "$work/untested"
  output=$(cd "$work/untested" && npm_config_offline=true npm_config_cache=$work/no-cache npm test 2>&1) || true
  [[ $output == *ENOTCACHED* ]] || { echo "npm test did not try to install: $output" >&2; return 1; }
}

# Most contributors lack the external test data. So does this clone, because it is in a temporary directory.
expect_tests_without_data() {
  local files
  mapfile -t files < <(external_data_tests)
  DSYS_EXTERNAL_DATA='' DSYS_TESTS=all node node_modules/vitest/vitest.mjs run --config test/vitest.config.ts \
    --reporter=dot "${files[@]}" 2>&1 | tee "$work/without-data.log"
  grep -q '^The external test data is missing' "$work/without-data.log"
}

# Runs the first commands of the README; test/commands/help.test.ts keeps the two equal.
first_commands() (
  npm start
  export PATH="$PWD/bin:$PATH"
  main_job dsys
  touch "$work/stopped"
  npm start
  [ -z "$(find node_modules/.package-lock.json .oclif.manifest.json -newer "$work/stopped")" ]
  [ "$(dsys get user:1001 --timeout 1m)" = Alice ]
  dsys down
  [ -z "$(git status --porcelain)" ]
)

# The commands of the README for a new cluster of three nodes. The arguments are the dsys command.
main_job() {
  local dsys=("$@")
  expect_nodes 'node1=up node2=up node3=up'
  step 'put user:1001 Alice --consistency all' 'all acks 3/3'
  step 'kill leader' 'killed node[1-3] .*leader'
  step 'get user:1001' '^Alice$'
  step 'status' 'degraded: node[1-3] is down.*node[1-3] +killed.*quorum OK 2/3'
  step 'start all' 'started node[1-3]'
  step 'join' 'node4 joined'
  expect_nodes 'node1=up node2=up node3=up node4=up'
  step 'leave node1' 'removed node1'
  expect_nodes 'node2=up node3=up node4=up'
  [ "$("${dsys[@]}" get user:1001 --consistency all --timeout 1m)" = Alice ]
  step 'down' 'stopped node4'
  expect_nodes 'node2=stopped node3=stopped node4=stopped'
}

# `step ARGUMENTS PATTERN` runs the dsys of `main_job`, which must succeed and print something that matches.
step() {
  local words output
  read -ra words <<<"$1"
  echo "\$ dsys $1"
  output=$("${dsys[@]}" "${words[@]}")
  echo "$output"
  [[ $output =~ $2 ]] || { echo "the output does not match: $2" >&2; return 1; }
}

expect_nodes() {
  "${dsys[@]}" status --json | node -e '
    const { nodes } = JSON.parse(require("node:fs").readFileSync(0, "utf8"));
    require("node:assert").equal(nodes.map(({ name, state }) => name + "=" + state).join(" "), process.argv[1]);
  ' "$1"
}

redis_tests=(test/peers/redis/{lua-numbers,timing}.test.ts)

stage_redis() {
  need redis-server
  vitest test/peers/vitest.config.ts "${redis_tests[@]}"
}

page_tests=(test/browser/{keys,key-form,replicas,live,tour}.test.ts)

stage_page() {
  need chromium etcd
  vitest test/browser/vitest.config.ts "${page_tests[@]}"
}

stage_programs() {
  need python3 go rustc curl
  vitest test/peers/vitest.config.ts test/peers/http-examples --testNamePattern 'on dsys'
  bench correctness/classic-bugs --rounds 30 --only sockets,files,redis
  bench correctness/live-samples --rounds 1 --seconds 6
  bench correctness/packages --rounds 5 --only correct/express
  same_traces first
  same_traces again
}

sanitizers='cc -fsanitize=address,undefined -fno-sanitize-recover=all'

# These take most of the time of their folders, so the stage more-tools runs them at night.
slower_tests=(test/peers/requests/{paths,effects,races,database,surroundings}.test.ts test/peers/live/findings.test.ts)
slower_launcher_tests=(test/peers/launcher/runs.test.ts)

stage_postgres() {
  need postgres cc
  cc -O2 -Wall -Wextra -Werror -fPIC -shared -o /dev/null src/simulation/postgres/*.c
  vitest test/peers/vitest.config.ts test/peers/{postgres,requests}/ "${slower_tests[@]/#/--exclude=}" --maxWorkers 2
  CC=$sanitizers vitest test/peers/vitest.config.ts test/peers/postgres/lockstep
}

stage_live() {
  need postgres redis-server cc curl openssl
  vitest test/peers/vitest.config.ts test/peers/live/ "${slower_tests[@]/#/--exclude=}" --maxWorkers 2
}

stage_launcher() {
  need cc redis-server
  cc -O2 -Wall -Wextra -Werror -pthread -o /dev/null src/harness/servers/launcher/*.c
  CC=$sanitizers vitest test/peers/vitest.config.ts test/peers/launcher/ "${slower_launcher_tests[@]/#/--exclude=}" \
    --maxWorkers 2
  bench harness/launcher --rounds 1 --seconds 0.2
}

stage_more_tools() {
  need postgres redis-server cc curl
  vitest test/peers/vitest.config.ts "${slower_tests[@]}" --maxWorkers 2
  CC=$sanitizers vitest test/peers/vitest.config.ts "${slower_launcher_tests[@]}"
  bench correctness/classic-bugs --rounds 10 --only postgres
}

stage_corpus() {
  need postgres redis-server cc curl
  vitest test/peers/vitest.config.ts test/peers/corpus/ --maxWorkers 1 --maxConcurrency 3
}

# Debian has only one version.
stage_more_postgres() {
  need cc curl
  local version
  chmod a+x "$work"
  for version in 16 17 18; do
    micromamba create -y -q -p "$work/postgres-$version" -c conda-forge "postgresql=$version"
    PATH=$work/postgres-$version/bin:$PATH vitest test/peers/vitest.config.ts test/peers/{postgres,requests}/ \
      test/peers/live/undo
  done
  PATH=$work/postgres-18/bin:$PATH bench simulation/postgres --rounds 300
  PATH=$work/postgres-18/bin:$PATH bench simulation/requests --rounds 20
  PATH=$work/postgres-18/bin:$PATH bench harness/live-requests --rounds 200
}

stage_seeds() {
  .ci/simulate new
}

stage_mutants() {
  need postgres cc
  npm run --silent test:mutants -- --shard "$(($(.ci/simulate --print-seed) % 10 + 1))/10"
}

stage_all_mutants() {
  need postgres cc
  npm run --silent test:mutants
}

stage_recipe() {
  need redis-server lsof etcd etcdctl postgres curl openssl
  vitest test/peers/vitest.config.ts other-users --testNamePattern 'gateway|etcd|postgres|redis|Redis|mail'
  vitest test/peers/vitest.config.ts contract-programs
}

stage_torture() {
  local seed
  seed=$(.ci/simulate --print-seed)
  bench correctness/torture --seconds 30 --seed "${CI_SEED:-1}"
  bench correctness/command-sequences --rounds 3 --jobs 3 --seed "$seed"
  bench correctness/lasting-faults --jobs 2 --only isolate/leader/3,disk-stalled/leader/3
}

stage_known_bugs() {
  bench correctness/known-bugs --rounds 5
}

stage_lasting_faults() {
  need ip
  bench correctness/lasting-faults --jobs 3
}

stage_slow() {
  need lsof python3 go rustc
  DSYS_TESTS=slow vitest test/vitest.config.ts
  bench correctness/simulated-samples --rounds 100
  bench simulation/services --rounds 300
  bench correctness/live-samples --rounds 4 --seconds 6
}

stage_stalls() {
  is_installed pgrep || apt_install procps
  counted .ci/stalled-tests
}

stage_more_seeds() {
  .ci/simulate more
}

stage_more_pages() {
  need chromium
  vitest test/browser/vitest.config.ts "${page_tests[@]/#/--exclude=}"
  bench harness/viewer --rounds 1
}

stage_peers() {
  need etcd etcdctl openssl redis-server postgres cc promtool lsof zsh fish curl python3 go rustc javac
  vitest test/peers/vitest.config.ts --exclude test/peers/recipes.test.ts --exclude 'test/peers/postgres/**' \
    --exclude 'test/peers/requests/**' --exclude 'test/peers/live/**' --exclude 'test/peers/launcher/**' \
    --exclude 'test/peers/corpus/**' --exclude test/peers/exports.test.ts \
    --exclude test/peers/other-users.test.ts "${redis_tests[@]/#/--exclude=}"
  npm run etcd:messages
  git diff --exit-code -- src/database/etcd
}

stage_newer_etcd() {
  need openssl lsof redis-server etcdctl
  unpack_debian_package testing etcd-server "$work/newer-etcd"
  local PATH=$work/newer-etcd/usr/bin:$PATH
  etcd --version | grep '^etcd Version: 3\.[5-9]\.' || { echo 'this stage needs etcd 3.5 or newer' >&2; return 1; }
  vitest test/peers/vitest.config.ts test/peers/{etcd,redis/etcd,contract,production}
}

stage_npm_packages() {
  need postgres cc
  bench correctness/packages --rounds 10 --only postgres
  bench correctness/packages --rounds 5 --only bugs,correct/socket-io,correct/uuid,correct/write,correct/pino,correct/password,correct/sharp,correct/better
}

# Checks that a few seeds give exactly the same traces as in the first run, also on other versions of Node.js.
same_traces() {
  local seed
  for seed in 1 2 3 4; do
    node bin/dsys.js sim --seed "$seed" --trace "$work/trace-$seed-$1" --quiet
    cmp "$work/trace-$seed-first" "$work/trace-$seed-$1"
  done
  DSYS_HOME=$work/home-traces node test/simulation/programs/traces.mjs >"$work/trace-programs-$1"
  diff "$work/trace-programs-first" "$work/trace-programs-$1"
}

# The simulator replaces parts of Node.js that change even between its minor versions.
stage_versions() {
  same_traces first
  use_node 26.0
  DSYS_TESTS=all vitest test/vitest.config.ts --reporter=dot test/simulation/{network/,files/contract} \
    test/simulation/{guest/built-ins,runtime/process/process.,runtime/modules/common-js}
  same_traces oldest
  DSYS_HOME=$work/home-oldest node bin/dsys.js demo
}

# Prints the path of the package.
pack() {
  echo "$work/$(npm pack --silent --pack-destination "$work" | tail -n 1)"
}

stage_tutorials() {
  need postgres cc redis-server curl psycopg2
  node test/docs/tutorials.mjs "$(pack)"
}

stage_examples() {
  need postgres cc redis-server
  local tarball
  tarball=$(pack)
  cd "$work"
  node "$root/test/harness/testing/examples.mjs" "$tarball"
}

stage_exports() {
  need postgres sqlite3 etcd etcdctl consul soffice
  vitest test/peers/vitest.config.ts test/peers/exports.test.ts
}

stage_archive() {
  need ip
  npm run --silent bundle -- "$work"
  .ci/try-archive "$work"/dsys-*.tar.gz
}

stage_recipes() {
  need etcd redis-server postgres patroni mongod nats-server rabbitmq-server lsof curl etcdctl openssl
  local tests code=0
  # Both spend most of their time waiting, so they run side by side.
  node node_modules/vitest/vitest.mjs run --config test/peers/vitest.config.ts recipes.test other-users \
    >"$work/recipes.log" 2>&1 &
  tests=$!
  bench correctness/recipes --rounds 1 || code=$?
  wait "$tests" || code=$?
  counted cat "$work/recipes.log"
  return "$code"
}

stage_load() {
  need redis-server
  bench database/put --seconds 3
  bench database/failover --rounds 10
  bench database/recovery --seconds 1
  bench database/redis --rounds 400
  bench database/http --seconds 1
  bench harness/proxy --rounds 2 --seconds 0.1
  bench database/elastic
  bench database/resize --keys 1 --rounds 1
  bench database/grow --keys 10000 --rounds 1
  bench database/regions --seconds 2
  bench database/rolling
  bench database/snapshots
}
