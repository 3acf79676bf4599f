// The key `when` of a configuration file, which replaces other keys if a setting has a certain value.

import type { YamlValue } from '../../foundation/home/yaml.ts';
import type { Texts } from '../../foundation/wire/server-facts.ts';

/** The keys of a file, as they are for the chosen settings. */
export type Variant = Pick<YamlValue, 'at' | 'maybe'>;

const replaceableKeys = ['services', 'setup', 'url', 'appEnv'];

/** If several conditions are true and replace the same key, the last one wins. */
export function selectVariant(root: YamlValue, settings: Texts): Variant {
  const when = root.at('when');
  const conditions = root.maybe('when')?.keys('conditions such as NAME=VALUE') ?? [];
  const matching = conditions.filter((condition) => {
    const found = when.at(condition);
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(condition) ?? [];
    if (name === undefined) return found.fail(`expected NAME=VALUE, found "${condition}"`);
    const setting = root.at('settings').at(found.oneOf(Object.keys(settings), name));
    if (Array.isArray(setting.value)) found.oneOf(setting.value.map(String), value);
    found.expectKeys(replaceableKeys, 'the keys that it replaces');
    return settings[name] === value;
  });
  const variants = matching.map((condition) => when.at(condition));
  const ownerOf = (key: string) =>
    variants.findLast((each) => each.at(key).value !== undefined) ?? root;
  return { at: (key) => ownerOf(String(key)).at(key), maybe: (key) => ownerOf(key).maybe(key) };
}
