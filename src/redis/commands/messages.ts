// Commands that publish and subscribe.

import { patternOf } from '../../foundation/wire/key-pattern.ts';
import type { ChannelKind } from '../channels.ts';
import { allWith, type Command, type Commands, keyless } from '../command.ts';
import type { Reply } from '../resp.ts';

function subscriber(title: string, kind: ChannelKind, change: 'add' | 'remove'): Command {
  return keyless(
    -1,
    (_, given, client) => {
      const { channels } = client.shared;
      const confirm = (name: string | null): Reply => ({
        push: [title, name, channels.countOf(client, kind)],
      });
      const names = given.length > 0 ? given : channels[kind].namesOf(client);
      const several = names.map((name) => {
        channels[kind][change](client, name);
        return confirm(name);
      });
      return several.length > 0 ? { several } : confirm(null);
    },
    change === 'add' ? { arity: -2 } : {},
  );
}

function publisher(kind: ChannelKind): Command {
  return keyless(3, (space, [channel, message], { shared: { channels } }) => {
    space.afterCommit.push(() => channels.publish(kind, channel, message));
    return [...channels.audience(kind, channel)].length;
  });
}

function lister(kind: ChannelKind): Command {
  return keyless(-2, (_, [, pattern = '*'], { shared }) =>
    [...shared.channels[kind].byName.keys()].filter(patternOf(pattern).matches),
  );
}

function counter(kind: ChannelKind): Command {
  return keyless(-2, (_, [, ...names], { shared }) =>
    names.flatMap((name) => [name, shared.channels[kind].byName.get(name)?.size ?? 0]),
  );
}

const subscriptions: Commands = {
  subscribe: subscriber('subscribe', 'plain', 'add'),
  psubscribe: subscriber('psubscribe', 'pattern', 'add'),
  ssubscribe: subscriber('ssubscribe', 'shard', 'add'),
  unsubscribe: subscriber('unsubscribe', 'plain', 'remove'),
  punsubscribe: subscriber('punsubscribe', 'pattern', 'remove'),
  sunsubscribe: subscriber('sunsubscribe', 'shard', 'remove'),
};

export const messageCommands: Commands = {
  ...allWith({ kind: 'setting', isNotForScripts: true }, subscriptions),
  ...allWith({ kind: 'ordered' }, { publish: publisher('plain'), spublish: publisher('shard') }),
  'pubsub|channels': lister('plain'),
  'pubsub|shardchannels': lister('shard'),
  'pubsub|numsub': counter('plain'),
  'pubsub|shardnumsub': counter('shard'),
  'pubsub|numpat': keyless(2, (_, __, { shared }) => shared.channels.pattern.byName.size),
};
