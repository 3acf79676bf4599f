#!/bin/sh
# `npm run etcd:messages`: generates src/database/etcd/rpc.ts from rpc.proto. The result is committed and
# rarely changes, so the two generators are fetched on demand instead of being dependencies.
exec npx --yes --package @bufbuild/buf@1 --package ts-proto@2 \
  buf generate --template src/database/etcd/buf.gen.yaml src/database/etcd
