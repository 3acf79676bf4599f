# Keystone looks for its configuration only with the extension .ts or .js.
cp keystone.mjs keystone.js
# Prisma would download its schema engine, which only migrations need.
PRISMA_SCHEMA_ENGINE_BINARY=/bin/false CHECKPOINT_DISABLE=1 DATABASE_URL=postgres://unused npx keystone build
