# Settings of the cluster for this directory. `dsys up` reads them; every other command run here
# uses the same cluster. Flags have priority over this file. Remove the # to change a setting.

# Name of the cluster; its data is in ~/.dsys/NAME.
name: lab

# Number of nodes, 1 to 30.
nodes: 3

# Copies of each partition, at most as many as there are nodes.
# replication: 3

# Number of partitions, 1 to 1024. Cannot be changed later.
# partitions: 64

# First port. By default the first free block from 7400.
# basePort: 7400

# Port where Redis clients can use the cluster. By default there is none.
# redis: 6379

# Port where programs in any language can use the cluster over HTTP. By default there is none.
# http: 8080

# raft; or pbft: 4, 7, 10, … nodes, of which 1, 2, 3, … may lie. Cannot be changed later.
# consensus: raft

# dsys, or etcd: the nodes are etcd servers. Cannot be changed later.
# engine: dsys

# together: as few nodes as possible lead; spread: the nodes share them.
# leaders: together

# Zones, assigned to the nodes in turn. Copies are placed in different zones.
# zones: a,b,c

# The one-way delay between zones, for all pairs or as a list: a-b=40ms,a-c=90ms,b-c=120ms.
# Cannot be changed later.
# latency: 40ms

# Labels for the nodes of a new cluster, which `dsys status` shows. Several values are assigned in turn.
# labels: { team: shop, role: "worker,cache" }

# A node that is down for longer than this is treated as lost and replaced by the others.
# deadNodeTimeout: 10m

# Flags for the servers of `engine: etcd`.
# etcd: { auto-compaction-retention: 1h, quota-backend-bytes: 8589934592 }

# What happens to concurrent writes: lww (the later one wins), siblings (all are kept until a writer has
# seen them), or counter (increments are added). For all keys, or by prefix. Cannot be changed later.
# conflicts: { "cart:": siblings, "likes:": counter }
