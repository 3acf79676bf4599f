// A scenario as data: steps that change a cluster, inject faults and check results. The same file runs on
// a live cluster (`dsys play`) and in the simulator (`dsys sim --scenario`). Lessons consist of the same
// steps.

import { type ConsensusName, consensusNames, isPbftSize } from '../../core/model/configuration.ts';
import { nodeId } from '../../core/model/ids.ts';
import { corruptions } from '../../foundation/faults/fault.ts';
import { parseLatencies } from '../../foundation/home/latencies.ts';
import { parseDelta, parseWhole, parseZones, ranges } from '../../foundation/home/settings.ts';
import { readYaml, type YamlValue } from '../../foundation/home/yaml.ts';
import { readTemplate } from '../../foundation/package.ts';
import { parseDuration } from '../../foundation/units.ts';
import { goals } from '../system-under-test.ts';
import { effectsOf, type FaultOptions, faultVerbs, scenarioClientWays } from './fault-steps.ts';

export interface ScenarioHeader {
  readonly name: string;
  readonly about: string;
  /** The smallest cluster on which the scenario makes sense. */
  readonly nodes: number;
  /** The consensus algorithm that the scenario needs, or null if any will do. */
  readonly consensus: ConsensusName | null;
  /** Settings for a cluster that is created for the scenario, as in dsys.yaml. */
  readonly regions?: { readonly zones: readonly string[]; readonly latency?: string };
}

export interface Scenario extends ScenarioHeader {
  readonly steps: readonly Step[];
  /** True if the file sets `nodes` itself. Otherwise a cluster of a user's servers may have any size. */
  readonly namesSize?: boolean;
  /** For `dsys replay`: the seed with which it has failed, and the deliberate bug of the nodes. */
  readonly replay?: { readonly seed: string; readonly bug: string | undefined };
}

export interface Step {
  /** The first word, such as `put` or `split`. */
  readonly verb: Verb;
  /** What it applies to: a key, nodes, a goal, or a number. */
  readonly subject: string;
  readonly options: Options;
  readonly line: number;
  /** The nested steps of a `repeat`. */
  readonly steps: readonly Step[];
}

interface Options extends FaultOptions {
  readonly value?: string;
  readonly consistency?: 'one' | 'quorum' | 'all';
  /** The node to send the request to, by name, label or role. */
  readonly via?: string;
  readonly ifVersion?: number;
  /** The holder of a lock, whose token is sent along. */
  readonly fence?: string;
  /** The name of a transaction. It begins with its first step, and ends with `commit`. */
  readonly in?: string;
  /** The acceptable results of the step. */
  readonly expect?: readonly string[];
  /** How long the expected result may take, in milliseconds. The step is repeated until then. */
  readonly within?: number;
  /** The key whose `replica` the step refers to. */
  readonly of?: string;
  /** An earlier term to compare with. */
  readonly since?: string;
  /** Remembers the node, term or holder under this name. */
  readonly as?: string;
  /** An explanation of the step for the reader. */
  readonly why?: string;
}

/** What a step has found out about the cluster. */
export interface StepResult {
  readonly asked: string;
  /** The result that is compared with `expect`. */
  readonly found: string;
  /** A more detailed result to show to the user. */
  readonly shown?: string;
  /** True if this result ends the scenario, unless the step expects it. */
  readonly isFailure?: boolean;
  /** True if a busy machine could have caused this result, and retrying is harmless. */
  readonly isUndecided?: boolean;
  /** For `check`: why it has no verdict. `warnings` lists what it has assumed. */
  readonly doubt?: string | undefined;
  readonly warnings?: readonly string[];
}

/** A name in a text, such as `{old}`. */
export const placeholder = /\{([a-z][\w-]*)\}/g;

type OptionName = keyof Options;

const asks = ['expect', 'within'] as const;
const data = ['consistency', 'via', 'fence', ...asks] as const;
const chooses = ['as', 'of'] as const;

/** All verbs by their family, each with its options. */
const families = {
  call: {
    put: ['value', 'ifVersion', 'in', ...data],
    get: ['in', ...data],
    vector: data,
    measure: data,
    del: data,
    incr: ['value', ...data],
    conflicts: asks,
    commit: ['expect'],
    lock: ['as', 'expect'],
    freeze: [],
    check: ['expect'],
  },
  survey: {
    count: asks,
    role: asks,
    term: ['as', 'since', ...asks],
    replicas: asks,
    join: ['expect'],
  },
  action: {
    kill: chooses,
    'power-cut': chooses,
    stop: chooses,
    start: [],
    restart: [],
    pause: chooses,
    resume: [],
  },
  fault: faultVerbs,
  course: { say: [], choose: chooses, heal: [], wait: ['within'], load: ['expect'], repeat: [] },
} as const satisfies Record<string, Record<string, readonly OptionName[]>>;

type Family = keyof typeof families;
type VerbOf<Of extends Family> = Of extends Family ? keyof (typeof families)[Of] : never;
type Verb = VerbOf<Family>;
export type StepOf<Of extends Family> = Step & { readonly verb: VerbOf<Of> };

export function isOf<Of extends Family>(step: Step, family: Of): step is StepOf<Of> {
  return step.verb in families[family];
}

/** Returns the first key that the steps are about, if there is one. */
export function findKey(steps: readonly Step[]): string | undefined {
  return steps.find(({ verb }) =>
    ['put', 'get', 'measure', 'vector', 'del', 'incr', 'replicas'].includes(verb),
  )?.subject;
}

const optionsOf: Readonly<Record<Verb, readonly OptionName[]>> = Object.assign(
  {},
  ...Object.values(families),
);
const verbs = Object.keys(optionsOf) as readonly Verb[];

/** Reads a scenario, given its name or a path. */
export function readScenario(word: string): Promise<Scenario> {
  const { text, file } = readTemplate('scenario', word);
  return parseScenario(text, file);
}

/** Throws `config-invalid` with the line, what is wrong there, and what was probably meant. */
export async function parseScenario(text: string, file: string): Promise<Scenario> {
  const root = await readYaml(text, file, {
    hint: 'see templates/scenarios for examples',
    proseKeys,
  });
  root.expectKeys([...headingKeys, 'steps', 'replay'], 'a scenario with `steps`');
  const size = root.maybe('nodes') === null ? {} : { namesSize: true };
  const scenario = {
    ...headingOf(root, file),
    ...size,
    steps: new StepReader().steps(root.at('steps')),
  };
  const replay = root.maybe('replay');
  if (replay === null) return scenario;
  replay.expectKeys(['seed', 'bug'], 'a mapping such as `{ seed: 7 }`');
  const seed = String(replay.maybe('seed')?.parsed(whole) ?? 1);
  return { ...scenario, replay: { seed, bug: replay.maybe('bug')?.text() } };
}

export const proseKeys = ['name', 'about', 'say', 'why'];
export const headingKeys = ['name', 'about', 'nodes', 'consensus', 'zones', 'latency'];

export function headingOf(root: YamlValue, file: string): ScenarioHeader {
  const consensus = root.maybe('consensus')?.oneOf(consensusNames) ?? null;
  const size = root.at('nodes');
  const nodes = Number(size.value ?? (consensus === 'pbft' ? 4 : 3));
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > ranges.nodes.max)
    size.fail(`nodes must be a whole number from 1 to ${ranges.nodes.max}, not ${size.shown}`);
  if (consensus === 'pbft' && !isPbftSize(nodes))
    size.fail(`a PBFT cluster has 4 or 7 nodes, not ${nodes}`);
  const name = root.maybe('name')?.text() ?? file;
  return {
    name,
    about: root.maybe('about')?.text() ?? '',
    nodes,
    consensus,
    ...regionsOf(root, consensus),
  };
}

function regionsOf(
  root: YamlValue,
  consensus: ConsensusName | null,
): Pick<ScenarioHeader, 'regions'> {
  const zones =
    root
      .maybe('zones')
      ?.oneOrMore()
      .flatMap((each) => each.parsed(parseZones)) ?? [];
  if (zones.length > 0 && consensus === 'pbft')
    root.at('zones').fail('a PBFT cluster has no zones');
  const latency = root.maybe('latency');
  latency?.parsed((text) => parseLatencies(text, zones));
  return zones.length === 0
    ? {}
    : { regions: { zones, ...(latency && { latency: latency.text() }) } };
}

const whole = (text: string): number => parseWhole(text, { min: 0, max: Number.MAX_SAFE_INTEGER });

/** Reads steps in the order in which they run, so it knows which names exist by then. */
export class StepReader {
  readonly #named: Record<'node' | 'term' | 'lock' | 'transaction', string[]>;
  readonly #fixed: readonly string[] | undefined;

  /**
   * If the cluster is known, `nodes` lists all valid words for nodes, and node names and placeholders are
   * checked too.
   */
  constructor(nodes?: readonly string[]) {
    this.#named = { node: [], term: [], lock: [], transaction: [] };
    this.#fixed = nodes;
  }

  steps(list: YamlValue): readonly Step[] {
    return list.items('a list of steps, such as `- kill: leader`').map((each) => this.#step(each));
  }

  /** Reads a text for the user, and checks its placeholders. */
  prose(found: YamlValue): string {
    const text = found.text().trim();
    const { node, term, lock } = this.#named;
    for (const [, name = ''] of this.#fixed ? text.matchAll(placeholder) : [])
      found.oneOf([...node, ...term, ...lock], name);
    return text;
  }

  #step(found: YamlValue): Step {
    const keys = found.keys('a step such as `- kill: leader`');
    const [first = ''] = keys;
    const verb = verbs.find((each) => keys.includes(each)) ?? found.at(first).oneOf(verbs, first);
    if (verb !== 'repeat') found.maybe('steps')?.fail(`${verb} has no steps`);
    const subject = this.#subject(verb, found.at(verb));
    if (subject === 'replica' && takesNodes(verb) && !keys.includes('of'))
      found.fail('a replica belongs to a key', 'add `of: KEY`');
    if (verb === 'clients' && !keys.includes('how'))
      found.fail('clients needs `how`', `add one of ${scenarioClientWays.join(', ')}`);
    if (verb === 'incr') found.maybe('value')?.parsed(parseDelta);
    this.#name(verb, subject, found);
    const options = keys
      .filter((key) => key !== verb && key !== 'steps')
      .map((key) => found.at(key).oneOf([...optionsOf[verb], 'why'], key))
      .map((name) => [name, this.#option(verb, name, found.at(name))]);
    const steps = verb === 'repeat' ? this.steps(found.at('steps')) : [];
    const step: Step = {
      verb,
      subject,
      options: Object.fromEntries(options),
      line: found.line,
      steps,
    };
    // Build the effects now, so that conflicting options are reported with their line before any step runs.
    if (isOf(step, 'fault'))
      found
        .at(verb)
        .oneOrMore()[0]
        ?.parsed((node) => effectsOf(step, [nodeId(node)]));
    return step;
  }

  #subject(verb: Verb, found: YamlValue): string {
    if (verb === 'say') return this.prose(found);
    if (verb === 'count') return found.oneOf(['running', 'members']);
    if (verb === 'check') return found.oneOf(['linearizable']);
    if (verb === 'commit') return found.oneOf(this.#named.transaction);
    if (verb === 'freeze') return found.oneOf(this.#named.lock);
    if (verb === 'repeat') return String(found.parsed(whole));
    if (verb === 'wait' && !/^\d/.test(found.text())) return found.oneOf(goals);
    if (verb === 'wait') found.parsed(parseDuration);
    const words = found.oneOrMore();
    return words.map((word) => (takesNodes(verb) ? this.#node(word) : word.text())).join(' ');
  }

  #name(verb: Verb, subject: string, step: YamlValue): void {
    const name = step.maybe('as')?.text();
    const transaction = step.maybe('in')?.text();
    if (name !== undefined)
      this.#named[verb === 'term' || verb === 'lock' ? verb : 'node'].push(name);
    if (transaction !== undefined) this.#named.transaction.push(transaction);
    if (verb === 'join') this.#named.node.push(subject);
  }

  #node(found: YamlValue): string {
    return this.#fixed ? found.oneOf([...this.#fixed, ...this.#named.node]) : found.text();
  }

  #option(verb: Verb, name: OptionName, found: YamlValue): unknown {
    switch (name) {
      case 'expect':
        return found.oneOrMore().map((each) => each.text());
      case 'consistency':
        return found.oneOf(['one', 'quorum', 'all']);
      case 'how':
        return found.oneOf<string>(verb === 'clients' ? scenarioClientWays : corruptions);
      case 'via':
        return this.#node(found);
      case 'fence':
        return found.oneOf(this.#named.lock);
      case 'since':
        return found.oneOf(this.#named.term);
      case 'oneWay':
      case 'halfOpen':
      case 'before':
        return found.text().toLowerCase() === 'true';
      case 'share':
        return shareOf(found);
      case 'ifVersion':
      case 'times':
        return found.parsed(whole);
      case 'within':
      case 'by':
        return found.parsed(parseDuration);
      case 'why':
        return this.prose(found);
      default:
        return found.text();
    }
  }
}

function takesNodes(verb: Verb): boolean {
  const { action, fault } = families;
  return verb in action || verb in fault || ['choose', 'role', 'term'].includes(verb);
}

function shareOf(found: YamlValue): number {
  const share = Number(found.text());
  if (share >= 0 && share <= 1) return share;
  return found.fail(`a share is a number from 0 to 1, not ${found.shown}`);
}
