import * as v from 'valibot';
import { randomName } from '../../../kit/claims/index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { backoffMs, sleep, withSignals } from '../../../kit/waiting.ts';
import { byLibrary } from '../../../kit/writes.ts';
import type { PeerId, Tabring, Value } from '../../../index.ts';
import type { ObjectClass, Remote, Space, WaitOptions } from '../../objects/index.ts';
import { isExpected } from '../errors.ts';
import type { LoopSet } from '../loop/loop-set.ts';
import type { Loop } from '../loop/loop.ts';
import { entrySchema } from '../loop/record.ts';
import { Runner, type Runtime } from '../loop/runner.ts';
import type { JournalEntry } from '../loop/status.ts';
import { standingLedger, type LoopLedger } from './ledger.ts';
import type { Member } from './member.ts';
import { HANDLERS, leaseSchema } from './messages.ts';
import { RingSite, type Tenure } from './ring-site.ts';
import { Rounds } from './rounds.ts';

export interface LedgerCandidateParts {
  readonly ring: Tabring;
  readonly space: Space;
  readonly loops: LoopSet;
  readonly runtime: Runtime;
  readonly member: Member;
}

/** Offers this tab as the host of the ledger, and runs the rounds and the ring loops while it is. */
export class LedgerCandidate {
  readonly #parts: LedgerCandidateParts;
  readonly #Class: ObjectClass<LoopLedger>;
  readonly #ledger: Remote<LoopLedger>;
  #tenure: Tenure | null = null;

  constructor(parts: LedgerCandidateParts) {
    this.#parts = parts;
    this.#Class = standingLedger(
      ({ signal, epoch }) =>
        void withSignals([signal, parts.runtime.signal], either => this.#serve(epoch, either)),
    );
    parts.space.register(this.#Class, { host: true });
    this.#ledger = parts.space.get(this.#Class, 'manager');
  }

  /** Returns a function that stops serving leases. */
  start(): () => void {
    const { ring, space } = this.#parts;
    const { signal } = this.#parts.runtime;
    void this.#persist(signal, () => space.create(this.#ledger, byLibrary({ signal })));
    return ring.handle(HANDLERS.lease, (message: Value) => {
      const sql = v.parse(leaseSchema, message, { abortEarly: true });
      this.prompt();
      return sql === null ? null : (this.#rounds?.lease(sql) ?? null);
    });
  }

  get isHost(): boolean {
    return this.#rounds !== undefined;
  }

  /** If this tab is the host, starts the next round soon. */
  prompt(): void {
    this.#rounds?.prompt();
  }

  /** If this tab is the host, starts a ring loop. */
  run(loop: Loop): void {
    const tenure = this.#tenure;
    if (!tenure) return;
    void withSignals([tenure.signal, loop.signal], signal =>
      new Runner(loop, new RingSite(loop, tenure), this.#parts.runtime, signal).run(),
    );
  }

  async findHost(): Promise<PeerId | null> {
    return (await this.#parts.space.inspect(this.#ledger)).host;
  }

  async journal(options: WaitOptions): Promise<JournalEntry[]> {
    const entries = await this.#parts.space.with(this.#ledger, options).journal();
    return entries.filter(entry => v.is(entrySchema, entry));
  }

  /** Stops offering this tab, and hands the ledger to another one. */
  vacate(): void {
    const { ring, space } = this.#parts;
    if (ring.status === 'left') return;
    try {
      space.register(this.#Class, { host: false });
    } catch (error) {
      // A space that was closed first hosts nothing.
      if (codeOf(error) !== 'closed') throw error;
    }
  }

  get #rounds(): Rounds | undefined {
    return this.#tenure?.signal.aborted ? undefined : this.#tenure?.rounds;
  }

  async #serve(epoch: number, signal: AbortSignal): Promise<void> {
    const { ring, loops, runtime, member } = this.#parts;
    const ledger = this.#ledger;
    const birth = await this.#persist(signal, () =>
      ledger.open(epoch, randomName(ring.environment)),
    );
    if (birth === undefined || signal.aborted) return;
    const term = { birth, epoch };
    const rounds = new Rounds(ring, loops, term, signal);
    this.#tenure = { ring, ledger, term, rounds, member, gate: runtime.gate, signal };
    for (const loop of loops.ofRing) this.run(loop);
    await rounds.run(runtime);
  }

  /** Repeats a call until it succeeds. Resolves to undefined if the signal fires first, or the space is closed. */
  async #persist<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T | undefined> {
    const { environment, reportError } = this.#parts.runtime;
    for (let failureCount = 0, isReported = false; !signal.aborted; failureCount++) {
      try {
        return await call();
      } catch (error) {
        if (signal.aborted || codeOf(error) === 'closed') break;
        // A lasting failure is reported once, and then retried quietly.
        if (!isReported && !isExpected(error)) reportError(error);
        isReported ||= !isExpected(error);
        await sleep(environment, 5 * backoffMs(environment, failureCount), signal);
      }
    }
    return undefined;
  }
}
