// Tests how the state of a node is derived.

import { describe, expect, it } from 'vitest';
import { nodeState, type StateFacts } from '../../../src/cluster/status/report.ts';

const record = { pid: 100, startTime: '555', startedAt: 0 };
const healthy: StateFacts = {
  condition: 'running',
  record,
  lastAction: null,
  exit: null,
  answered: true,
  ageMs: 60_000,
  beforeBoot: false,
  observers: 2,
  suspectedBy: 0,
};
const gone: StateFacts = { ...healthy, condition: 'gone', answered: false };
const exit = { at: 0, pid: 100, exitCode: 1, code: 'disk-full', message: '', hint: '' };
const action = { pid: 100, startTime: '555', at: 0, signal: 'SIGKILL' };

describe('a running process', () => {
  it('is up if it answers', () => {
    expect(nodeState(healthy)).toBe('up');
  });

  it('is paused if the system has stopped it, whatever else is known', () => {
    expect(nodeState({ ...healthy, condition: 'paused', answered: false })).toBe('paused');
  });

  it('is starting if it is new and does not answer, and later unreachable', () => {
    expect(nodeState({ ...healthy, answered: false, ageMs: 100 })).toBe('starting');
    expect(nodeState({ ...healthy, answered: false })).toBe('unreachable');
  });

  it('is suspect if every other node that answered has lost it', () => {
    expect(nodeState({ ...healthy, suspectedBy: 2 })).toBe('suspect');
    expect(nodeState({ ...healthy, suspectedBy: 1 })).toBe('up');
    expect(nodeState({ ...healthy, observers: 0, suspectedBy: 0 })).toBe('up');
  });

  it('is not suspect right after its start', () => {
    expect(nodeState({ ...healthy, suspectedBy: 2, ageMs: 500 })).toBe('up');
  });
});

describe('a process that has exited', () => {
  it('was killed or stopped if a command did that to this process', () => {
    expect(nodeState({ ...gone, lastAction: { ...action, action: 'kill' } })).toBe('killed');
    expect(nodeState({ ...gone, lastAction: { ...action, action: 'stop' } })).toBe('stopped');
  });

  it('has crashed if the command acted on an earlier process with the same pid', () => {
    const earlier = { ...action, action: 'kill', startTime: '444' } as const;
    expect(nodeState({ ...gone, lastAction: earlier })).toBe('crashed');
  });

  it('has crashed if it left an error or no record', () => {
    expect(nodeState({ ...gone, exit })).toBe('crashed');
    expect(nodeState(gone)).toBe('crashed');
  });

  it('is stopped if it exited normally, never ran, or the machine was shut down', () => {
    expect(nodeState({ ...gone, exit: { ...exit, exitCode: 0 } })).toBe('stopped');
    expect(nodeState({ ...gone, record: null })).toBe('stopped');
    expect(nodeState({ ...gone, beforeBoot: true })).toBe('stopped');
  });

  it('is stopped if it exited because it is no longer a member', () => {
    expect(nodeState({ ...gone, exit: { ...exit, code: 'member-removed' } })).toBe('stopped');
  });

  it('is not affected by the exit record of another process', () => {
    expect(nodeState({ ...gone, exit: { ...exit, pid: 99, exitCode: 0 } })).toBe('crashed');
  });
});
