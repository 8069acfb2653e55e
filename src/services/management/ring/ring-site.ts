import * as v from 'valibot';
import { TabringError, type AskResult, type Tabring, type Value } from '../../../index.ts';
import type { Remote } from '../../objects/index.ts';
import { ManagementError } from '../errors.ts';
import type { Reports } from '../loop/definition.ts';
import type { DomainGate } from '../loop/domain-gate.ts';
import type { Loop } from '../loop/loop.ts';
import { NEW_RECORD, recordSchema, type Action, type LoopRecord } from '../loop/record.ts';
import {
  claimTimes,
  NO_RESULT,
  waitingFor,
  WORK_MS_MAX,
  type Senses,
  type Site,
} from '../loop/site.ts';
import type { JournalEntry } from '../loop/status.ts';
import type { LoopLedger } from './ledger.ts';
import type { Member } from './member.ts';
import {
  ASK_TIMEOUT_MS,
  claimAnswerSchema,
  coverageOf,
  flawOf,
  HANDLERS,
  reportsSchema,
  type ClaimMessage,
  type Term,
} from './messages.ts';
import { BUSY_PERIOD_MS, type Rounds } from './rounds.ts';

/** What the ring loops of one activation share. */
export interface Tenure {
  readonly ring: Tabring;
  readonly ledger: Remote<LoopLedger>;
  readonly term: Term;
  readonly rounds: Rounds;
  readonly member: Member;
  readonly gate: DomainGate;
  readonly signal: AbortSignal;
}

/** The site of a ring loop: the host of the ledger. */
export class RingSite implements Site {
  readonly #loop: Loop;
  readonly #tenure: Tenure;
  #seenMs = -Infinity;

  constructor(loop: Loop, tenure: Tenure) {
    this.#loop = loop;
    this.#tenure = tenure;
  }

  async load(): Promise<LoopRecord> {
    const stored = await this.#tenure.ledger.record(this.#loop.name);
    return v.is(recordSchema, stored) ? stored : NEW_RECORD;
  }

  async commit(record: LoopRecord, entry: JournalEntry | null): Promise<void> {
    const { ledger, term } = this.#tenure;
    if (await ledger.write(term.epoch, this.#loop.name, record, entry)) return;
    throw new ManagementError('stale-epoch', 'another tab runs the ring loops now');
  }

  async sense(need: { readonly isUrgent: boolean; readonly sinceMs: number }): Promise<Senses> {
    const { query } = this.#loop.definition.of;
    let result = NO_RESULT;
    if (query !== undefined) {
      const afterMs = Math.max(this.#seenMs, need.sinceMs);
      const isUrgent = need.isUrgent || this.#seenMs === -Infinity;
      [result, this.#seenMs] = await this.#tenure.rounds.resultAfter(query, afterMs, isUrgent);
    }
    const senses = {
      result,
      flaw: this.#isRepair ? null : flawOf(result),
      collect: async (question: Value = null): Promise<Reports<Value>> => {
        const reports = await this.#collect(question);
        if (!this.#isRepair) senses.flaw ??= flawOf(reports);
        return reports;
      },
    };
    return senses;
  }

  async claim(): Promise<string | null> {
    const times = claimTimes(this.#loop, BUSY_PERIOD_MS + ASK_TIMEOUT_MS);
    // Asking here first keeps two ring loops from each getting some of the tabs.
    const blocker = this.#tenure.gate.request(this.#loop.claimant, times);
    if (blocker !== null) return waitingFor(blocker);
    let obstacle: string | null = 'the tabs could not be asked';
    try {
      obstacle = this.#obstacleIn(await this.#tell('request', times));
      return obstacle;
    } finally {
      if (obstacle !== null) await this.#end('release', 0);
    }
  }

  settle(settleMs: number): Promise<void> {
    return this.#end('settle', settleMs);
  }

  async apply(action: Action): Promise<void> {
    const { ring, member, term } = this.#tenure;
    const message = { term, loop: this.#loop.name, action };
    const tab = (action.effect.type === 'command' && action.effect.tab) || ring.id;
    if (tab === ring.id) return member.apply(message);
    await ring.request(tab, message, { handler: HANDLERS.apply, timeoutMs: WORK_MS_MAX });
  }

  /** Repair needs only the majority that commits its action. */
  get #isRepair(): boolean {
    return this.#loop.claimant.rank === 'repair';
  }

  #obstacleIn(asked: AskResult): string | null {
    const { blocker, isMerging, isMajorityMissing } = v.parse(claimAnswerSchema, asked.answer, {
      abortEarly: true,
    });
    if (blocker !== null) return waitingFor(blocker);
    if (this.#isRepair) return null;
    if (isMerging) return 'two rings are merging';
    return isMajorityMissing ? 'some keys have no majority' : flawOf(coverageOf(asked));
  }

  async #end(step: 'release' | 'settle', holdMs: number): Promise<void> {
    try {
      await this.#tell(step, { holdMs, waitMs: 0 });
    } catch (error) {
      // A claim that a tab does not hear the end of expires there.
      if (!(error instanceof TabringError)) throw error;
    }
  }

  #tell(step: ClaimMessage['step'], times: { holdMs: number; waitMs: number }): Promise<AskResult> {
    const { term } = this.#tenure;
    return this.#ask(HANDLERS.claim, { term, step, claimant: this.#loop.claimant, ...times });
  }

  async #collect(question: Value): Promise<Reports<Value>> {
    const asked = await this.#ask(HANDLERS.collect, { loop: this.#loop.name, question });
    if (asked.answer === undefined) {
      throw new Error(`no tab reported: ${asked.failures[0]?.message}`);
    }
    const { reports, isTruncated } = v.parse(reportsSchema, asked.answer, { abortEarly: true });
    const listed = reports.map(([tab, report]) => ({ tab, report }));
    return { reports: listed, isTruncated, ...coverageOf(asked) };
  }

  #ask(handler: string, question: Value): Promise<AskResult> {
    const { ring, signal } = this.#tenure;
    return ring.ask(question, { handler, timeoutMs: ASK_TIMEOUT_MS, signal });
  }
}
