import type { Transaction } from '../../../../index.ts';
import { sharedTime } from '../../../../kit/time/index.ts';
import {
  NO_USAGE,
  USED,
  type Attachment,
  type Usage,
} from '../../../collections/remote/ledger-side.ts';
import { AccessError, checks } from '../../errors.ts';
import type { User } from '../../protocol/levels.ts';
import { denied } from '../failures.ts';
import { sponsorOf } from '../records.ts';
import { levelsOf, membershipsOf } from '../rosters.ts';
import { ruleUser } from '../rules.ts';
import type { Caller, Services } from '../services.ts';

/** One range read lists them all. */
const RESERVATION_COUNT_MAX = 1_000;

/** Room for a file that a person uploads. It ends when a row gets the file, or after a day. */
export type Reservation = {
  readonly size: number;
  readonly device: string;
  /** In shared time. */
  readonly untilMs: number;
  /** The person has sent at least so many of the first pieces. */
  readonly sentCount: number;
};

/** The quota that counts for a person, within one transaction. */
export class Quota {
  readonly payer: string;
  readonly #bytesMax: number;
  readonly #tx: Transaction;
  readonly #person: string;
  readonly #nowMs: number;

  private constructor(
    tx: Transaction,
    terms: { person: string; payer: string; bytesMax: number; nowMs: number },
  ) {
    this.#tx = tx;
    this.#person = terms.person;
    this.payer = terms.payer;
    this.#bytesMax = terms.bytesMax;
    this.#nowMs = terms.nowMs;
  }

  /** Rejects with `denied` for a visitor. */
  static async of(
    services: Services,
    { reading }: Caller,
    tx: Transaction,
    user: User,
  ): Promise<Quota> {
    const payer =
      user.id !== null && !user.isRemoved && (await sponsorOf(tx, reading.root, user.id));
    if (!payer || user.id === null) throw denied();
    const groups =
      payer.id === user.id
        ? user.groups
        : levelsOf(await membershipsOf(tx, reading.root, payer.id));
    const bytesMax = bytesMaxOf(services, { ...user, id: payer.id, level: payer.level, groups });
    const nowMs = sharedTime(services.ring).now();
    return new Quota(tx, { person: user.id, payer: payer.id, bytesMax, nowMs });
  }

  async reservation(fileId: string): Promise<Reservation | undefined> {
    const found = await this.#reservations.get(this.#keyOf(fileId));
    return found && found.untilMs > this.#nowMs ? found : undefined;
  }

  /** Makes or renews a reservation. Rejects with `over-quota`. The files that it may replace leave room for it. */
  async reserve(
    { id: fileId, size }: Attachment,
    {
      device,
      forMs,
      replacedBytes,
    }: { device: string; forMs: number; replacedBytes(): Promise<number> },
  ): Promise<Reservation> {
    let known = await this.reservation(fileId);
    if (!known) {
      const [others, usage] = await Promise.all([
        this.#open(),
        this.#tx.partition<Usage>(USED).get(this.payer),
      ]);
      if (others.length >= RESERVATION_COUNT_MAX) {
        const text = `a person has at most ${RESERVATION_COUNT_MAX} uploads that no row has got yet`;
        throw new AccessError('over-quota', text);
      }
      const { bytes } = usage ?? NO_USAGE;
      const reservedBytes = bytesOf(others);
      const fits = bytes + reservedBytes + size <= this.#bytesMax;
      if (!fits) this.check(size, Math.max(0, bytes - (await replacedBytes())), reservedBytes);
      known = { size, device, untilMs: 0, sentCount: 0 };
    }
    return this.put(fileId, { ...known, device, untilMs: this.#nowMs + forMs });
  }

  put(fileId: string, reservation: Reservation): Reservation {
    this.#reservations.put(this.#keyOf(fileId), reservation);
    return reservation;
  }

  release(fileId: string): void {
    this.#reservations.delete(this.#keyOf(fileId));
  }

  /** The ids of the files that this device has reserved room for. */
  async reservedBy(device: string): Promise<string[]> {
    const prefix = this.#keyOf('');
    const { entries } = await this.#reservations.range({ prefix, limit: RESERVATION_COUNT_MAX });
    return entries.flatMap(([key, one]) => (one.device === device ? key.slice(prefix.length) : []));
  }

  async reservedBytes(): Promise<number> {
    return bytesOf(await this.#open());
  }

  /** Throws `over-quota` unless there is room for this size. */
  check(size: number, usedBytes: number, reservedBytes: number): void {
    if (usedBytes + reservedBytes + size <= this.#bytesMax) return;
    const taken = `attachments take ${usedBytes}, and uploads of the last 24 hours reserve ${reservedBytes}`;
    const text = `a file of ${size} bytes exceeds the quota of ${this.#bytesMax}: ${taken}`;
    throw new AccessError('over-quota', text);
  }

  /** Also deletes those that have ended. */
  async #open(): Promise<Reservation[]> {
    const { entries } = await this.#reservations.range({ limit: RESERVATION_COUNT_MAX });
    const ended = entries.filter(([, { untilMs }]) => untilMs <= this.#nowMs);
    for (const [key] of ended.slice(0, 32)) this.#reservations.delete(key);
    return entries.flatMap(([, one]) => (one.untilMs > this.#nowMs ? one : []));
  }

  get #reservations() {
    return this.#tx.partition<Reservation>(`tabring/attachments/uploads/${this.payer}`);
  }

  #keyOf(fileId: string): string {
    return `${this.#person}/${fileId}`;
  }
}

function bytesOf(reservations: readonly Reservation[]): number {
  return reservations.reduce((sum, { size }) => sum + size, 0);
}

/** Whatever goes wrong in the application's function, the answer is no. */
function bytesMaxOf({ fileBytes, reporter }: Services, user: User): number {
  if (typeof fileBytes === 'number') return fileBytes;
  try {
    const bytes: unknown = fileBytes({ user: ruleUser(user) });
    if (typeof bytes === 'number' && bytes >= 0) return bytes;
    throw checks.refusal('the result of fileBytes', 'a number of bytes', bytes);
  } catch (error) {
    reporter.reportError(error);
    throw denied();
  }
}
