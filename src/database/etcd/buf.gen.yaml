# How `npm run etcd:messages` makes rpc.ts.
version: v2
plugins:
  - local: protoc-gen-ts_proto
    out: src/database/etcd
    opt:
      - env=node
      - outputServices=grpc-js
      - forceLong=bigint
      - oneof=unions-value
      - esModuleInterop=true
      - outputJsonMethods=false
      - outputPartialMethods=true
      - enumsAsLiterals=true
      - useExactTypes=false
      - unrecognizedEnum=false
      - outputClientImpl=false
      - outputIndex=false
