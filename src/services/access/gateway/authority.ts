import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { RECOVERIES } from '../../../kit/recoveries.ts';
import { asService } from '../../../kit/transactions.ts';
import type { Wait } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import type { User } from '../protocol/levels.ts';
import { Rounds } from '../rounds.ts';
import { createAddress } from './keys.ts';
import { readAll, readUser, ROOT_KEY, type Root } from './records.ts';

/** Why a gateway that reads the root record serves or not. */
export type Verdict = 'serving' | 'no-address' | 'outdated' | 'needs-review';

/** One reading of the root record, and the lineage that it comes from. */
export interface Reading {
  readonly root: Root;
  readonly lineage: string;
}

/** A user as of a revision of the root record, or a later one. */
export interface Standing {
  readonly user: User;
  readonly revision: number;
  readonly readAtMs: number;
}

const READ_MS = 5_000;
const READING_COUNT_MAX = 4;
/** A merge can bring removals and recovery records without a change of the root record. */
export const CACHE_MS = 30_000;

const REASONS: Record<Exclude<Verdict, 'serving'>, string> = {
  'no-address': 'the network has no address yet: call gateway.create() once',
  outdated: 'another gateway has rules of a higher version: reload this page',
  'needs-review':
    'the network was restored or continued without a majority: review its people, and call gateway.resume()',
};

/**
 * Reads the root record, and decides from it whether this gateway may serve, and who a device is.
 *
 * 1. A write reads the root record and the person in its own transaction, and only reads them.
 * 2. Data leaves the gateway only after a reading of the root record that began after the data was read.
 */
export class Authority {
  readonly #ring: Tabring;
  readonly #version: number;
  readonly #onVerdict: (verdict: Verdict | 'no-majority', reading: Reading | null) => void;
  readonly #readings = new Rounds(() => this.#read(), READING_COUNT_MAX);
  #reviewed = { key: '', atMs: -Infinity };
  #startCount = 0;
  #toldCount = 0;

  constructor(
    ring: Tabring,
    version: number,
    onVerdict: (verdict: Verdict | 'no-majority', reading: Reading | null) => void,
  ) {
    this.#ring = ring;
    this.#version = version;
    this.#onVerdict = onVerdict;
  }

  /** See 2. Rejects unless the gateway may serve. */
  confirm(): Promise<Reading> {
    return this.#readings.next();
  }

  /** The device's user at this reading. `known` is used if no change since then concerns it. */
  async standing({ root }: Reading, device: string, known: Standing | null): Promise<Standing> {
    const nowMs = this.#ring.environment.now();
    if (known) {
      const count = root.revision - known.revision;
      if (count <= 0) return known;
      const isTouched = root.changed
        .slice(-count)
        .some(id => id === device || id === known.user.id);
      if (count <= root.changed.length && !isTouched) return { ...known, revision: root.revision };
    }
    const user = await readUser(this.#ring, root, device, known?.user.id ?? null);
    return { user, revision: root.revision, readAtMs: nowMs };
  }

  /** See 1. `known` and `guess` are what the link was told last, so that all reads start at once. */
  async userIn(
    tx: Transaction,
    known: Reading,
    device: string,
    guess: string | null,
  ): Promise<User> {
    const [root, user] = await Promise.all([
      this.rootIn(tx),
      readUser(tx, known.root, device, guess),
    ]);
    if (root.address === known.root.address && this.#ring.lineage.id === known.lineage) return user;
    throw new AccessError('unreachable', 'the gateway has moved to another address or lineage');
  }

  /** Rejects unless the gateway may serve. During a review, a peer may still change people. */
  async rootIn(tx: Transaction, { isPeer = false } = {}): Promise<Root> {
    const root = await tx.get<Root>(ROOT_KEY);
    const verdict = await this.#judge(root);
    if (root && (verdict === 'serving' || isPeer)) return root;
    throw isPeer
      ? refusal('no-address')
      : new AccessError('unreachable', 'the gateway has stopped serving');
  }

  /** Runs a transaction that may write the root record, which all writes of clients read. */
  change<T>(work: (tx: Transaction) => Promise<T>, wait: Wait): Promise<T> {
    return asService(this.#ring).transaction(work, wait);
  }

  async create(wait: Wait): Promise<{ address: string; isNew: boolean }> {
    const keys = await createAddress(this.#ring);
    return this.change(async tx => {
      const known = await tx.get<Root>(ROOT_KEY);
      if (known) return { address: known.address, isNew: false };
      const counters = { version: this.#version, revision: 0, changed: [] };
      tx.put(ROOT_KEY, {
        ...keys,
        space: keys.address,
        ...counters,
        ...(await this.#acknowledge(tx)),
      } satisfies Root);
      return { address: keys.address, isNew: true };
    }, wait);
  }

  /** Returns the address. */
  async resume(isAddressNew: boolean, wait: Wait): Promise<string> {
    const keys = isAddressNew ? await createAddress(this.#ring) : null;
    return this.change(async tx => {
      const before = await this.rootIn(tx, { isPeer: true });
      if (before.version > this.#version) throw refusal('outdated');
      if (!keys && (await this.#isReviewed(before))) return before.address;
      const root: Root = { ...before, ...keys, ...(await this.#acknowledge(tx)) };
      tx.put(ROOT_KEY, root);
      return root.address;
    }, wait);
  }

  async #acknowledge(tx: Transaction): Promise<Pick<Root, 'lineage' | 'recoveries' | 'epoch'>> {
    const recoveries = [...(await readAll(tx, RECOVERIES)).keys()];
    return {
      recoveries,
      lineage: this.#ring.lineage.id,
      epoch: randomHex(this.#ring.environment, 8),
    };
  }

  async #read(): Promise<Reading> {
    const number = ++this.#startCount;
    const tell = (verdict: Verdict | 'no-majority', reading: Reading | null): void => {
      if (number < this.#toldCount) return;
      this.#toldCount = number;
      this.#onVerdict(verdict, reading);
    };
    let reading: Reading | null;
    let verdict: Verdict;
    try {
      const lineage = this.#ring.lineage.id;
      let root = await this.#ring.get<Root>(ROOT_KEY, { timeoutMs: READ_MS });
      if (root && root.version < this.#version) root = await this.#raiseVersion();
      verdict = await this.#judge(root);
      if (lineage !== this.#ring.lineage.id) return await this.#read();
      reading = root ? { root, lineage } : null;
    } catch (error) {
      tell('no-majority', null);
      throw error;
    }
    tell(verdict, reading);
    if (verdict === 'serving' && reading) return reading;
    throw refusal(verdict === 'serving' ? 'no-address' : verdict);
  }

  #raiseVersion(): Promise<Root | undefined> {
    const raise = async (tx: Transaction): Promise<Root | undefined> => {
      const before = await tx.get<Root>(ROOT_KEY);
      if (!before || before.version >= this.#version) return before;
      const root = { ...before, version: this.#version };
      tx.put(ROOT_KEY, root);
      return root;
    };
    return this.change(raise, { timeoutMs: READ_MS });
  }

  async #judge(root: Root | undefined): Promise<Verdict> {
    if (!root) return 'no-address';
    if (root.version !== this.#version) return 'outdated';
    return (await this.#isReviewed(root)) ? 'serving' : 'needs-review';
  }

  async #isReviewed({ lineage, recoveries }: Root): Promise<boolean> {
    const ring = this.#ring;
    const [key, atMs] = [
      JSON.stringify([ring.lineage.id, lineage, recoveries]),
      ring.environment.now(),
    ];
    if (key === this.#reviewed.key && atMs - this.#reviewed.atMs < CACHE_MS) return true;
    const [isMerged, records] = await Promise.all([
      ring.lineage.hasMerged(lineage),
      readAll(ring, RECOVERIES),
    ]);
    const isReviewed = isMerged && [...records.keys()].every(id => recoveries.includes(id));
    if (isReviewed) this.#reviewed = { key, atMs };
    return isReviewed;
  }
}

function refusal(verdict: Exclude<Verdict, 'serving'>): AccessError {
  return new AccessError(verdict === 'no-address' ? 'not-found' : 'not-serving', REASONS[verdict]);
}
