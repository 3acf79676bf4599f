# shellcheck shell=bash
# Installs the programs that stages need, from Debian's packages and from conda-forge. Does nothing for those that
# are there already.

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

apt_update() {
  [ -f "$work/apt-updated" ] || { as_root apt-get update -qq && touch "$work/apt-updated"; }
}

apt_install() {
  apt_update
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"
}

# The tests start servers of their own, so a service that a package has started is stopped again.
stop_service() {
  as_root service "$1" stop >/dev/null 2>&1 || true
}

# `need PROGRAM…`
need() {
  local program
  # Debian puts nats-server and ip into /usr/sbin.
  PATH=$PATH:/usr/sbin:$work/mongodb/bin:$work/consul/bin
  # Two stages can run at the same time.
  exec 9>"$work/install.lock"
  flock 9
  for program in "$@"; do
    is_installed "$program" || install_program "$program" 9>&-
    is_installed "$program" || { echo "cannot install $program" >&2; return 1; }
  done
  exec 9>&-
}

# A compiler is started, because the PATH may have only its launcher.
is_installed() {
  case $1 in
    postgres) compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null ;;
    psycopg2) /usr/bin/python3 -c 'import psycopg2' 2>/dev/null ;;
    go) go version >/dev/null 2>&1 ;;
    python3 | rustc | javac) "$1" --help >/dev/null 2>&1 ;;
    *) command -v "$1" >/dev/null ;;
  esac
}

install_program() {
  case $1 in
    etcd) apt_install etcd-server || apt_install etcd ;;
    cc) apt_install gcc libc6-dev ;;
    psycopg2) apt_install python3-psycopg2 ;;
    ip) apt_install iproute2 ;;
    postgres) apt_install postgresql && stop_service postgresql ;;
    patroni) apt_install patroni python3-etcd ;;
    promtool) apt_install prometheus && stop_service prometheus ;;
    redis-server | nats-server | rabbitmq-server) apt_install "$1" && stop_service "$1" ;;
    mongod) conda_install mongodb ;;
    consul) conda_install consul ;;
    etcdctl) apt_install etcd-client ;;
    soffice) apt_install libreoffice-calc-nogui ;;
    go) apt_install golang-go && prefer_debian go ;;
    python3 | rustc) apt_install "$1" && prefer_debian "$1" ;;
    javac) apt_install default-jdk-headless && prefer_debian javac java ;;
    *) apt_install "$1" ;;
  esac
}

# `use_node VERSION` puts that version of Node.js first on the PATH.
use_node() {
  npm install --no-save --no-audit --no-fund --prefix "$work/node-$1" "node@$1"
  PATH=$work/node-$1/node_modules/.bin:$PATH
  node --version
}

# For the programs that Debian does not have.
conda_install() {
  command -v micromamba >/dev/null || { echo "install $1 or micromamba first" >&2; return 1; }
  micromamba create -y -q -p "$work/$1" -c conda-forge "$1"
}

# `unpack_debian_package SUITE PACKAGE DIRECTORY` takes a package of another Debian release from this machine's
# mirror. It keeps apt's state in DIRECTORY, so the machine's own packages stay as they are.
unpack_debian_package() (
  apt_update
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] || { echo 'apt has no Debian mirror' >&2; return 1; }
  mkdir -p "$3"/{lists/partial,cache,none}
  cd "$3"
  touch status
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >sources.list
  options=(-qq -o "Dir::Etc::SourceList=$3/sources.list" -o "Dir::Etc::SourceParts=$3/none")
  options+=(-o "Dir::State::Lists=$3/lists" -o "Dir::State::status=$3/status" -o "Dir::Cache=$3/cache")
  apt-get "${options[@]}" update
  apt-get "${options[@]}" download "$2"
  dpkg-deb --extract "$2"_*.deb .
)

# Puts Debian's programs before a launcher without its compiler.
prefer_debian() {
  local program
  mkdir -p "$work/languages"
  for program in "$@"; do ln -sf "/usr/bin/$program" "$work/languages"; done
  PATH=$work/languages:$PATH
  hash -r
}
