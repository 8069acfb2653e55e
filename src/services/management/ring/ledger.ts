import { sizeOf } from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';
import { RingObject, type Activation, type ObjectClass } from '../../objects/index.ts';

/** The journal is read in one reply, which holds 32 KiB. */
const JOURNAL_BYTES_MAX = 28 * 1024;
/** Records of loops that no longer exist must not fill the object. */
const RECORDS_BYTES_MAX = 160 * 1024;

type State = {
  birth: string | null;
  /** The highest epoch that has opened the ledger. */
  epoch: number;
  /** The loop's name and its record, least recently written first. */
  records: [string, Value][];
  journal: Value[];
};

/** The standing object whose host runs the ring loops. Its callers validate what they read. */
export class LoopLedger extends RingObject<State> {
  static readonly type = 'tabring.management';
  static readonly reads = ['record', 'journal'];
  static readonly create = (): State => ({ birth: null, epoch: 0, records: [], journal: [] });

  /** Shuts out earlier hosts. Returns the birth, which the first host chooses. */
  open(epoch: number, birth: string): string {
    this.state.epoch = Math.max(this.state.epoch, epoch);
    return (this.state.birth ??= birth);
  }

  record(loop: string): Value {
    return this.state.records.find(([name]) => name === loop)?.[1] ?? null;
  }

  journal(): Value[] {
    return this.state.journal;
  }

  /** Returns false, and changes nothing, if a later host has opened the ledger. */
  write(epoch: number, loop: string, record: Value, entry: Value): boolean {
    const { state } = this;
    if (epoch < state.epoch) return false;
    state.records = [...state.records.filter(([name]) => name !== loop), [loop, record]];
    while (sizeOf(state.records) > RECORDS_BYTES_MAX) state.records.shift();
    if (entry !== null) state.journal.push(entry);
    while (sizeOf(state.journal) > JOURNAL_BYTES_MAX) state.journal.shift();
    return true;
  }
}

/** The class for one manager. */
export function standingLedger(
  onActivate: (activation: Activation) => void,
): ObjectClass<LoopLedger> {
  return class extends LoopLedger {
    activate(activation: Activation): void {
      onActivate(activation);
    }
  };
}
