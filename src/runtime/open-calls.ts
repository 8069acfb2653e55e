import type { PeerEvent, PeerInput, PeerOp, PeerResult } from '../core/peer/contract.ts';

/**
 * `notBegun`: the peer stopped before it had begun the call. Null: it stopped during the call, whose outcome is
 * unknown.
 */
export type CallResult = PeerResult | 'notBegun' | null;

/** Callbacks for a read or write, which waits in line behind others when the ring is busy. */
export type Line = {
  /** Other calls are ahead of it. */
  onWaiting(): void;
  /** Its turn has come. */
  onBegun(): void;
  /** Its timeout starts again. */
  onRenewed(): void;
  /** Passes a function that withdraws the call as long as it has not begun. */
  onPlaced(withdraw: () => void): void;
};

type OpenCall = {
  readonly resolve: (result: CallResult) => void;
  readonly line: Line | undefined;
};

/** The calls that one run of a peer has not answered yet, as promises. */
export class OpenCalls {
  readonly #calls = new Map<number, OpenCall>();
  readonly #step: (input: PeerInput) => void;
  readonly #nextNumber: () => number;

  constructor(step: (input: PeerInput) => void, nextNumber: () => number) {
    this.#step = step;
    this.#nextNumber = nextNumber;
  }

  /** `line`: for a call that may have to wait. */
  begin(op: PeerOp, timeoutMs: number, line?: Line): Promise<CallResult> {
    return new Promise(resolve => {
      const call = this.#nextNumber();
      this.#calls.set(call, { resolve, line });
      line?.onPlaced(() => {
        if (!this.#calls.has(call)) return;
        this.#step({ type: 'command', command: { type: 'withdraw', call } });
      });
      this.#step({ type: 'command', command: { type: 'call', call, timeoutMs, op } });
    });
  }

  /** Returns false if the event is not about a call. */
  onEvent(event: PeerEvent): boolean {
    if (event.type === 'call.waits') this.#calls.get(event.call)?.line?.onWaiting();
    else if (event.type === 'call.begun') this.#calls.get(event.call)?.line?.onBegun();
    else if (event.type === 'call.renewed') this.#calls.get(event.call)?.line?.onRenewed();
    else if (event.type === 'call.done') {
      this.#calls.get(event.call)?.resolve(event.result);
      this.#calls.delete(event.call);
    } else return false;
    return true;
  }

  /** The run has stopped. `isWaiting`: whether the peer had not begun the call. */
  end(isWaiting: (call: number) => boolean): void {
    for (const [call, { resolve }] of this.#calls) resolve(isWaiting(call) ? 'notBegun' : null);
    this.#calls.clear();
  }
}
