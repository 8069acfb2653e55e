import type { TabringError } from '../../core/kernel/errors.ts';

/** A `<tab-ring>` could not join its ring, or its peer was stopped by an error. */
export class RingErrorEvent extends Event {
  readonly error: TabringError;
  constructor(error: TabringError) {
    super('ringerror', { bubbles: true });
    this.error = error;
  }
}

declare global {
  interface HTMLElementEventMap {
    ringerror: RingErrorEvent;
  }
}
