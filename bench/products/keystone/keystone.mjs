// Two related lists, without the admin UI.

import { config, list } from '@keystone-6/core';
import { allowAll } from '@keystone-6/core/access';
import { relationship, text } from '@keystone-6/core/fields';
import { PrismaPg } from '@prisma/adapter-pg';

export default config({
  db: {
    provider: 'postgresql',
    prismaClientOptions: () => ({
      adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }),
    }),
  },
  ui: { isDisabled: true },
  telemetry: false,
  lists: {
    Person: list({
      access: allowAll,
      fields: {
        name: text({ isIndexed: 'unique' }),
        tasks: relationship({ ref: 'Task.owner', many: true }),
      },
    }),
    Task: list({
      access: allowAll,
      fields: { label: text(), owner: relationship({ ref: 'Person.tasks' }) },
    }),
  },
});
