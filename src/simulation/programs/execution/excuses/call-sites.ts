// Reads the user's source around a frame of a stack trace. Right after a fault, these two lines create the
// same kind of error in the same event, and only their syntax tells a report of the fault from a failed
// check:
//
//   try { await charge() } catch { throw new Error('the bank is down') }
//   await charge().catch(ignore); if (charges > 1) throw new Error('charged twice')

import * as acorn from 'acorn';
import { fullAncestor } from 'acorn-walk';
import type { Frame } from '../../../guest/source-locations.ts';
import { tracedTextOf } from '../../../runtime/modules/sources.ts';

export interface CallSite {
  /** True if the call is in a `catch` clause or a rejection callback. */
  readonly isInHandler: boolean;
  /** True if the call is reached only under some condition within its function. */
  readonly isConditional: boolean;
  /** True if the call is part of a `throw` statement, or initializes a variable that its block throws. */
  readonly isThrown: boolean;
}

interface Call extends CallSite {
  readonly line: number;
  readonly column: number;
}

/**
 * The result if the source cannot be read. It describes `if (…) throw …`, so the error counts as a check of
 * the program that failed, and is not blamed on a fault.
 */
const unknownSite: CallSite = { isInHandler: false, isConditional: true, isThrown: true };
const conditionals = ['IfStatement', 'SwitchCase', 'ConditionalExpression', 'LogicalExpression'];
const callsByPath = new Map<string, readonly Call[]>();

/**
 * Describes the call at a stack frame. Takes the nearest call on the line, because stripping types shifts
 * columns.
 */
export function callSiteOf({ path, line, column }: Frame): CallSite {
  const calls = callsByPath.get(path) ?? readCalls(path);
  callsByPath.set(path, calls);
  const distance = (call: Call): number => Math.abs(call.column - column);
  const inLine = calls.filter((call) => call.line === line);
  return inLine.sort((a, b) => distance(a) - distance(b))[0] ?? unknownSite;
}

function readCalls(path: string): readonly Call[] {
  const calls: Call[] = [];
  const tree = parse(path);
  if (tree === null) return calls;
  fullAncestor(tree, (node, _, ancestors) => {
    const { line, column } = positionOf(node as acorn.AnyNode)?.loc?.start ?? {};
    if (line === undefined || column === undefined) return;
    calls.push({ line, column: column + 1, ...describe(ancestors as acorn.AnyNode[]) });
  });
  return calls;
}

function parse(path: string): acorn.Program | null {
  try {
    return acorn.parse(tracedTextOf(path), {
      ecmaVersion: 'latest',
      locations: true,
      allowImportExportEverywhere: true,
      allowAwaitOutsideFunction: true,
      allowReturnOutsideFunction: true,
    });
  } catch {
    return null;
  }
}

/** V8 reports a call of a method at the name of the method, and a setter at its assignment. */
function positionOf(node: acorn.AnyNode): acorn.Node | null {
  if (node.type === 'NewExpression' || node.type === 'AssignmentExpression') return node;
  if (node.type !== 'CallExpression') return null;
  return node.callee.type === 'MemberExpression' ? node.callee.property : node;
}

/** Describes a call, given the path of syntax nodes from the root of the program down to it. */
function describe(path: readonly acorn.AnyNode[]): CallSite {
  const start = path.findLastIndex(({ type }) => type.includes('Function'));
  const inFunction = path.slice(start + 1);
  const followsCondition = (node: acorn.AnyNode, at: number): boolean =>
    node.type === 'BlockStatement' &&
    node.body[node.body.indexOf(inFunction[at + 1] as acorn.Statement) - 1]?.type === 'IfStatement';
  return {
    isInHandler: path.some((node, at) => isHandler(node, path[at - 1])),
    isConditional: inFunction.some(
      (node, at) => conditionals.includes(node.type) || followsCondition(node, at),
    ),
    isThrown: inFunction.some(({ type }) => type === 'ThrowStatement') || isThrownLater(inFunction),
  };
}

function isThrownLater(path: readonly acorn.AnyNode[]): boolean {
  const variable = path.findLast((node) => node.type === 'VariableDeclarator')?.id;
  const block = path.findLast((node) => node.type === 'BlockStatement');
  if (variable?.type !== 'Identifier' || block === undefined) return false;
  return block.body.some(
    (node) => node.type === 'ThrowStatement' && Object(node.argument).name === variable.name,
  );
}

function isHandler(node: acorn.AnyNode, parent: acorn.AnyNode | undefined): boolean {
  if (node.type === 'CatchClause') return true;
  if (parent?.type !== 'CallExpression' || parent.callee.type !== 'MemberExpression') return false;
  const { name } = parent.callee.property as Partial<acorn.Identifier>;
  const [first, second] = parent.arguments;
  return (name === 'catch' && node === first) || (name === 'then' && node === second);
}
