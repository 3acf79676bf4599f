// Warnings that a fault does not have its intended effect. This file imports nothing, because the type is
// part of `dsys/testing`.

export interface FaultWarning {
  /**
   * - `bypass`: connections do not pass through the proxy, so no fault affects them.
   * - `udp`: nodes have UDP sockets, and the proxy forwards only TCP.
   * - `no-links`: the fault affects no link between two nodes.
   * - `no-traffic`: so far, the proxy has seen no connection or no bytes that the fault would affect.
   * - `unknown-caller`: the proxy had to guess who opened a connection.
   * - `not-paused`: processes of a paused node still run.
   * - `port-lost`: the proxy cannot listen at an address of a running node.
   * - `unchecked`: the sockets of the nodes cannot be listed, so `bypass` and `udp` may be missing.
   */
  readonly kind:
    | 'bypass'
    | 'udp'
    | 'no-links'
    | 'no-traffic'
    | 'unknown-caller'
    | 'not-paused'
    | 'port-lost'
    | 'unchecked';
  readonly nodes: readonly string[];
  /** The ids of the active faults that it weakens; may be empty. */
  readonly faults: readonly string[];
  readonly message: string;
  /** What to do about it. */
  readonly hint: string;
}
