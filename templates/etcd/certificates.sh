#!/bin/sh
# Creates the certificates of an etcd cluster with OpenSSL, next to this file:
#
#   tls/ca-key.pem   signs certificates; keep it secret, and do not copy it to the servers
#   tls/server/      what all servers use, for clients and for each other
#   tls/client/      what a client needs; whoever has it can read and write all keys
#
# The certificates expire after two years. To renew them, run this again: it keeps the authority. To use an
# authority of your own instead, provide ca.pem, cert.pem and key.pem in both directories, as described below.
#
# On Kubernetes, set NAMESPACE unless etcd runs in the namespace "default".
set -eu
NAMESPACE=${NAMESPACE:-default}
umask 077
cd "$(dirname "$0")"
# Fail rather than overwrite certificates that were made in another way.
[ -f tls/ca-key.pem ] || mkdir tls
cd tls

new_key() {
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"
}

# issue DIRECTORY COMMON_NAME EXTENSION...
issue() {
  directory=$1 name=$2
  shift 2
  mkdir -p "$directory"
  new_key key.pem
  printf '%s\n' basicConstraints=critical,CA:FALSE keyUsage=critical,digitalSignature \
    subjectKeyIdentifier=hash authorityKeyIdentifier=keyid "$@" >extensions
  openssl req -new -key key.pem -subj "/CN=$name" |
    openssl x509 -req -CA ca.pem -CAkey ca-key.pem -CAcreateserial -days 730 -extfile extensions -out cert.pem
  # Replace the old files only now, so that they still work after a failed renewal.
  cmp -s ca.pem "$directory/ca.pem" || cp ca.pem "$directory"
  mv key.pem cert.pem "$directory"
  rm extensions
}

if [ ! -f ca.pem ]; then
  new_key ca-key.pem
  printf '%s\n' basicConstraints=critical,CA:TRUE keyUsage=critical,keyCertSign,cRLSign \
    subjectKeyIdentifier=hash >extensions
  openssl req -new -key ca-key.pem -subj /CN=etcd-ca |
    openssl x509 -req -signkey ca-key.pem -days 3650 -extfile extensions -out ca.pem
fi
# A server is also a client of its peers, which accept only this common name.
issue server {{serverName}} extendedKeyUsage=serverAuth,clientAuth "subjectAltName={{names}}"
# If you enable authentication in etcd, the common name is the user.
issue client root extendedKeyUsage=clientAuth
