// Runs a scenario step by step. The first expectation that is not met ends it.
//
//   step ─► Player ─► SystemUnderTest (act, inject, wait)
//             ├─────► clients.ts (what clients do), cluster-queries.ts (its state) ─► StepResult
//             └─────► Bindings (which node or client a word stands for)

import type { ConsensusName } from '../../core/model/configuration.ts';
import { nodeId } from '../../core/model/ids.ts';
import { type Capability, capabilityFor } from '../../database/client/capabilities.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { isStreamEffect } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { parseDuration } from '../../foundation/units.ts';
import type { PassageListener } from '../../timeline/passage.ts';
import { countsOf, type Evidence, noEvidence, withContext } from '../checkers/evidence.ts';
import {
  isGoal,
  repeatUntil,
  respondingNodes,
  type SystemUnderTest,
  storeOf,
  tookEffect,
  unmetCondition,
} from '../system-under-test.ts';
import { Bindings, type Names, roles } from './bindings.ts';
import { ScenarioClients } from './clients.ts';
import { queryCluster } from './cluster-queries.ts';
import { effectsOf } from './fault-steps.ts';
import { Load, type LoadResult } from './load.ts';
import { isRegisterStep, RegisterSteps } from './register-steps.ts';
import {
  findKey,
  isOf,
  type Scenario,
  type Step,
  type StepOf,
  type StepResult,
} from './scenario.ts';

/** Runs the scenario. `isFresh` means that the cluster is empty and nobody else uses it. */
export async function playScenario(
  scenario: Scenario,
  system: SystemUnderTest,
  emit: PassageListener,
  { isFresh = false } = {},
): Promise<Evidence> {
  if (scenario.consensus !== null && scenario.consensus !== system.consensus)
    throw wrongConsensus(scenario, scenario.consensus);
  const needsSize = system.db !== undefined || scenario.namesSize;
  if (needsSize && system.nodes.length < scenario.nodes) throw tooSmall(scenario, system);
  const player = new Player(system, { isFresh });
  const missing = await player.missingNodes();
  if (missing.length > 0) throw nodesMissing(missing);
  try {
    await emit({ kind: 'title', of: 'scenario', text: scenario.name, about: scenario.about });
    await player.play(scenario.steps, emit);
    return player.evidence;
  } catch (cause) {
    if (!(cause instanceof DsysError) || cause.details.line === undefined) throw cause;
    throw cause.with({ details: { ...cause.details, evidence: player.evidence } });
  } finally {
    await player.close();
  }
}

/**
 * Returns the capabilities that a step needs, so that an unsuitable cluster is rejected before the first
 * step.
 */
export function capabilitiesFor(step: Step): readonly Capability[] {
  const { verb, subject, steps } = step;
  if (verb === 'say') return [];
  if (verb === 'load') return ['registers'];
  if (isRegisterStep(step))
    return roles.includes(step.options.via ?? '') ? ['registers', 'roles'] : ['registers'];
  if (verb === 'role') return ['roles'];
  if (verb === 'count') return [];
  if (isOf(step, 'call') || isOf(step, 'survey')) return ['store'];
  if (verb === 'wait' && subject === 'converged') return ['convergence'];
  const needed = steps.flatMap(capabilitiesFor);
  if (verb === 'power-cut') needed.push('unsynced writes');
  if (isOf(step, 'fault')) needed.push(capabilityFor(verb === 'lose-answers' ? 'lose' : verb));
  if (isOf(step, 'fault') && effectsOf(step, [nodeId(subject)]).some(isStreamEffect))
    needed.push('stream faults');
  if (subject.split(' ').some((word) => roles.includes(word))) needed.push('roles');
  return needed;
}

const waitMsDefault = 30_000;
const nodeMsMax = 5000;
const reads: readonly string[] = ['get', 'vector', 'conflicts'];

interface PlayerOptions {
  /**
   * How long to retry a step that a busy cluster leaves undecided. Default: the timeouts of the client
   * library.
   */
  readonly retryForMs?: number;
  /** The names that earlier steps have assigned, when continuing from another player. */
  readonly names?: Names;
  readonly isFresh?: boolean;
}

export class Player {
  readonly bindings: Bindings;
  readonly #system: SystemUnderTest;
  readonly #retryForMs: number;
  /** Nodes that steps have ended or paused. */
  readonly #down = new Set<string>();
  /** The faults injected so far: the verb of a process action, or the effect of any other fault. */
  readonly #faults: (string | LiveEffect)[] = [];
  readonly #counts = { answered: 0, checked: 0, unchecked: 0 };
  readonly #warnings = new Set<string>();
  /** True as long as the cluster has had no writes other than those that `check` knows about. */
  #isComplete: boolean;
  #callers: ScenarioClients | RegisterSteps | null = null;
  #load: Load | null = null;

  constructor(
    system: SystemUnderTest,
    { retryForMs = 0, names = {}, isFresh = false }: PlayerOptions = {},
  ) {
    this.#isComplete = isFresh;
    this.#system = system;
    this.#retryForMs = retryForMs;
    this.bindings = new Bindings(system, names, retryForMs || waitMsDefault);
  }

  /** The evidence so far. The steps that query the cluster and the requests of a load count as operations. */
  get evidence(): Evidence {
    const { answered, checked, unchecked } = this.#counts;
    const warnings = [...this.#warnings, ...(this.#system.warnings?.() ?? [])];
    const kindOf = (fault: string | LiveEffect) => (typeof fault === 'string' ? fault : fault.kind);
    const hits = this.#faults.filter(
      (each) => typeof each === 'string' || tookEffect(this.#system, each),
    );
    return withContext(
      { ...noEvidence, operations: checked, answered, checked },
      {
        omitted: [{ reason: 'without an expectation', operations: unchecked }],
        faults: {
          requested: [...new Set(this.#faults.map(kindOf))],
          effective: countsOf(hits.map(kindOf)),
        },
        warnings,
      },
    );
  }

  async play(steps: readonly Step[], emit: PassageListener): Promise<void> {
    for (const step of steps) {
      const { verb, subject, options } = step;
      if (verb === 'say') await emit({ kind: 'prose', text: this.bindings.fill(subject) });
      else if (verb === 'repeat')
        for (let turn = 0; turn < Number(subject); turn++) await this.play(step.steps, emit);
      else {
        const text = await this.#execute(step);
        const why = this.bindings.fill(options.why ?? '');
        await emit({ kind: 'step', verb, text, why, key: findKey([step]) });
      }
    }
  }

  /** Returns the nodes that do not respond, although no step has stopped or paused them. */
  missingNodes(): Promise<readonly string[]> {
    const look = async (): Promise<readonly string[]> => {
      const up = await respondingNodes(this.#system);
      return this.#system.nodes.filter((node) => !up.includes(node) && !this.#down.has(node));
    };
    return repeatUntil(this.#system, nodeMsMax, look, ({ length }) => length === 0);
  }

  async close(): Promise<void> {
    await this.#stopLoad();
  }

  /** Executes a step, and returns a description of what was done. */
  async #execute(step: Step): Promise<string> {
    if (isOf(step, 'call')) return this.#expect(step, () => this.#call(step));
    if (isOf(step, 'survey'))
      return this.#expect(step, () => queryCluster(step, this.#system, this.bindings));
    if (isOf(step, 'action')) return this.#act(step);
    if (isOf(step, 'fault')) return this.#inject(step);
    if (step.verb === 'choose') return `${step.options.as} is ${await this.bindings.choose(step)}`;
    if (step.verb === 'wait') return this.#wait(step);
    if (step.verb === 'load') return this.#changeLoad(step);
    await this.#system.heal();
    return 'heal';
  }

  #call(step: StepOf<'call'>): Promise<StepResult> {
    const { adapter } = this.#system;
    this.#callers ??=
      adapter === undefined
        ? new ScenarioClients(storeOf(this.#system), this.bindings, this.#retryForMs)
        : new RegisterSteps(adapter, this.bindings);
    return this.#callers.call(step, this.#isComplete);
  }

  async #act(step: StepOf<'action'>): Promise<string> {
    const nodes = await this.bindings.choose(step);
    for (const node of nodes) {
      await this.#system.act(step.verb, node);
      if (['kill', 'power-cut', 'stop', 'pause'].includes(step.verb)) this.#down.add(node);
      else this.#down.delete(node);
      if (!['start', 'resume'].includes(step.verb)) this.#faults.push(step.verb);
    }
    return `${step.verb} ${nodes.join(' ')}`;
  }

  async #inject(step: StepOf<'fault'>): Promise<string> {
    const nodes = await this.bindings.choose(step);
    for (const effect of effectsOf(step, nodes.map(nodeId))) {
      await this.#system.inject(effect);
      this.#faults.push(effect);
    }
    return `${step.verb} ${nodes.join(' ')}`;
  }

  #countStep(isChecked: boolean, isAnswered = true): void {
    this.#counts[isChecked ? 'checked' : 'unchecked'] += 1;
    this.#counts.answered += Number(isAnswered);
  }

  /** Repeats a query until its result is as expected, or time runs out. */
  async #expect(step: Step, ask: () => Promise<StepResult>): Promise<string> {
    const { options, line } = step;
    const { expect, within = 0 } = options;
    const isExpected = ({ found, isFailure }: StepResult): boolean =>
      expect === undefined ? !isFailure : expect.includes(found);
    const isFinal = (finding: StepResult): boolean => isExpected(finding) || !finding.isUndecided;
    const askWithRetries = () => repeatUntil(this.#system, this.#retryForMs, ask, isFinal);
    const finding = await repeatUntil(this.#system, within, askWithRetries, isExpected);
    const { asked, found, shown = found, doubt, warnings = [] } = finding;
    // Without `expect`, a write must succeed, but a read may return anything.
    const isChecked = expect !== undefined || (isOf(step, 'call') && !reads.includes(step.verb));
    this.#countStep(isChecked && doubt === undefined, found !== 'unknown');
    for (const warning of warnings) this.#warnings.add(warning);
    if (isExpected(finding)) return `${asked}: ${shown}`;
    if (doubt !== undefined) throw inconclusive(line, doubt);
    throw unexpected(line, `${asked}: expected ${expect?.join(' or ') ?? 'ok'}, found ${found}`);
  }

  async #wait({ subject, options, line }: Step): Promise<string> {
    if (isGoal(subject)) {
      const { within = waitMsDefault } = options;
      const look = () => unmetCondition(this.#system, subject);
      const missing = await repeatUntil(this.#system, within, look, (text) => text === '');
      this.#countStep(true);
      if (missing !== '') throw unexpected(line, `wait ${subject}: ${missing}`);
    } else await this.#system.sleep(parseDuration(subject));
    return `wait ${subject}`;
  }

  async #changeLoad({ subject, options, line }: Step): Promise<string> {
    if (subject === 'start') {
      this.#isComplete = false;
      this.#load ??= new Load(this.#system);
      return 'load starts';
    }
    const result = await this.#stopLoad();
    if (result === null) throw unexpected(line, 'load: there is none to stop');
    this.#counts.checked += result.ok;
    this.#counts.unchecked += result.failed + result.unknown;
    this.#counts.answered += result.ok + result.failed;
    const found = `${result.ok} ok, ${result.failed} failed, ${result.unknown} unknown`;
    if (result.lost > 0)
      throw unexpected(line, `load: ${result.lost} acknowledged writes were lost`);
    const isSmooth = result.failed + result.unknown === 0;
    if (result.ok === 0 || (options.expect?.includes('smooth') === true && !isSmooth))
      throw unexpected(line, `load: expected that all operations succeed, found ${found}`);
    return `load ends: ${found}`;
  }

  async #stopLoad(): Promise<LoadResult | null> {
    const load = this.#load;
    this.#load = null;
    return load === null ? null : load.stop();
  }
}

function nodesMissing(missing: readonly string[]): DsysError {
  return new DsysError({
    code: 'not-ready',
    message: `a scenario needs all nodes, but ${missing.join(' and ')} did not answer`,
    hint: advice`start them first: ${dsys`start ${missing}`}; or use a new cluster: --fresh`,
    details: { missing },
  });
}

function unexpected(line: number, message: string): DsysError {
  return new DsysError({
    code: 'not-as-expected',
    message: `line ${line}: ${message}`,
    hint: advice`${dsys`events`} and ${dsys`status`} show what happened`,
    details: { line, verdict: 'invalid' },
  });
}

function inconclusive(line: number, why: string): DsysError {
  return new DsysError({
    code: 'outcome-unknown',
    message: `line ${line}: check has no verdict: ${why}`,
    hint: 'before it, write keys, and read them while the nodes respond',
    details: { line, verdict: 'unknown' },
  });
}

function wrongConsensus({ name, nodes }: Scenario, consensus: ConsensusName): DsysError {
  const title = { raft: 'Raft', pbft: 'PBFT' };
  const other = consensus === 'raft' ? 'pbft' : 'raft';
  return new DsysError({
    code: 'unsupported',
    message: `${name} needs a cluster that agrees by ${title[consensus]}; this one uses ${title[other]}`,
    hint: advice`create one: ${dsys`up --name ${consensus} --consensus ${consensus} --nodes ${nodes}`}`,
  });
}

function tooSmall({ name, nodes }: Scenario, system: SystemUnderTest): DsysError {
  return new DsysError({
    code: 'wrong-size',
    message: `${name} needs ${nodes} nodes; this cluster has ${system.nodes.length}`,
    hint: advice`create a larger one: ${dsys`up --name other --nodes ${nodes}`}`,
  });
}
