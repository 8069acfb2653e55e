import type { TabringError } from '../core/kernel/errors.ts';

// In a file of its own, so that a layer can dispatch it without loading the ring.

/** A background error that belongs to no call, such as a full disk or an unreachable signaling server. */
export class ProblemEvent extends Event {
  /** The error; its `code` says what went wrong. */
  readonly error: TabringError;
  constructor(error: TabringError) {
    super('problem');
    this.error = error;
  }
}
