import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { RECOVERIES, SECRET_CHANGED } from '../../../kit/recoveries.ts';
import { asService } from '../../../kit/transactions.ts';
import type { Wait } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import type { User } from '../protocol/levels.ts';
import { Rounds } from '../rounds.ts';
import { createAddress } from './keys.ts';
import {
  GAINS_KEY,
  NO_CHANGES,
  readAll,
  readUser,
  ROOT_KEY,
  type Changes,
  type Reader,
  type Root,
} from './records.ts';
import { levelsOf, membershipsOf } from './rosters.ts';

/** Why a gateway that reads the root record serves or not. */
export type Verdict = 'serving' | 'no-address' | 'outdated' | 'needs-review';

/** One reading of the root record and the gains, and the lineage that it comes from. */
export interface Reading {
  readonly root: Root;
  readonly gains: Changes;
  readonly lineage: string;
}

export interface Revisions {
  readonly root: Pick<Changes, 'revision'>;
  readonly gains: Pick<Changes, 'revision'>;
}

/** Whether the first has a change that the second lacks. */
export function isAhead(a: Revisions, b: Revisions): boolean {
  return a.root.revision > b.root.revision || a.gains.revision > b.gains.revision;
}

/** A user as of these revisions, or later ones. */
export interface Standing extends Revisions {
  readonly user: User;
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
    'the network was restored, rolled back or continued without a majority, or has a new secret: review its people, and call gateway.resume()',
};

/**
 * Reads the root record, and decides from it whether this gateway may serve, and who a device is.
 *
 * 1. A write reads the root record, the person and its memberships in its own transaction, and only reads them.
 * 2. Data leaves the gateway only after a reading of the root record and the gains that began after the data was read.
 */
export class Authority {
  readonly #ring: Tabring;
  readonly #version: number;
  readonly #hasGroups: boolean;
  readonly #onVerdict: (verdict: Verdict | 'no-majority', reading: Reading | null) => void;
  readonly #readings = new Rounds(() => this.#read(), READING_COUNT_MAX);
  #reviewed = { key: '', atMs: -Infinity };
  #startCount = 0;
  #toldCount = 0;

  constructor(
    ring: Tabring,
    version: number,
    onVerdict: (verdict: Verdict | 'no-majority', reading: Reading | null) => void,
    { hasGroups = false } = {},
  ) {
    this.#ring = ring;
    this.#version = version;
    this.#hasGroups = hasGroups;
    this.#onVerdict = onVerdict;
  }

  /** See 2. Rejects unless the gateway may serve. */
  confirm(): Promise<Reading> {
    return this.#readings.next();
  }

  /** The device's user at this reading. `known` is used if no change since then concerns it. */
  async standing(reading: Reading, device: string, known: Standing | null): Promise<Standing> {
    if (known && !isAhead(reading, known)) return known;
    const latest = (name: keyof Revisions) =>
      known && known[name].revision > reading[name].revision ? known[name] : reading[name];
    const revisions = { root: latest('root'), gains: latest('gains') };
    const ids = [device, known?.user.id];
    if (
      known &&
      !concerns(reading.root, known.root, ids) &&
      !concerns(reading.gains, known.gains, ids)
    ) {
      return { ...known, ...revisions };
    }
    const readAtMs = this.#ring.environment.now();
    const user = await this.#readUser(this.#ring, reading.root, device, known?.user.id ?? null);
    return { user, ...revisions, readAtMs };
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
      this.#readUser(tx, known.root, device, guess),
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

  /** Runs a transaction on the records of access. */
  change<T>(work: (tx: Transaction) => Promise<T>, wait: Wait): Promise<T> {
    return asService(this.#ring).transaction(work, wait);
  }

  async create(wait: Wait): Promise<{ address: string; isNew: boolean }> {
    const keys = await createAddress(this.#ring);
    return this.change(async tx => {
      const known = await tx.get<Root>(ROOT_KEY);
      if (known) return { address: known.address, isNew: false };
      tx.put(ROOT_KEY, {
        ...keys,
        space: keys.address,
        version: this.#version,
        ...NO_CHANGES,
        ...(await this.#acknowledge(tx)),
      } satisfies Root);
      return { address: keys.address, isNew: true };
    }, wait);
  }

  /** Returns the address. */
  async resume(isAddressNew: boolean, wait: Wait): Promise<string> {
    let fresh: ReturnType<typeof createAddress> | undefined;
    return this.change(async tx => {
      const before = await this.rootIn(tx, { isPeer: true });
      if (before.version > this.#version) throw refusal('outdated');
      // Every holder of the former secret knows the gateway key.
      const isKnown = [...(await readAll<{ reason: string }>(tx, RECOVERIES))].some(
        ([id, { reason }]) => reason === SECRET_CHANGED && !before.recoveries.includes(id),
      );
      const keys = isAddressNew || isKnown ? await (fresh ??= createAddress(this.#ring)) : null;
      if (!keys && (await this.#isReviewed(before))) return before.address;
      const root: Root = { ...before, ...keys, ...(await this.#acknowledge(tx)) };
      tx.put(ROOT_KEY, root);
      return root.address;
    }, wait);
  }

  /** Without groups, a write takes no read for them. */
  #readUser(from: Reader, root: Root, device: string, guess: string | null): Promise<User> {
    const groupsOf = async (person: string) => levelsOf(await membershipsOf(from, root, person));
    return readUser(from, root, device, guess, this.#hasGroups ? groupsOf : undefined);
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
      const [found, gains = NO_CHANGES] = await Promise.all([
        this.#ring.get<Root>(ROOT_KEY, { timeoutMs: READ_MS }),
        this.#ring.get<Changes>(GAINS_KEY, { timeoutMs: READ_MS }),
      ]);
      const root = found && found.version < this.#version ? await this.#raiseVersion() : found;
      verdict = await this.#judge(root);
      if (lineage !== this.#ring.lineage.id) return await this.#read();
      reading = root ? { root, gains, lineage } : null;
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
    const key = JSON.stringify([ring.lineage.id, lineage, recoveries]);
    const atMs = ring.environment.now();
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

/** Whether a change after `known` may concern one of these ids. */
function concerns(
  { revision, changed }: Changes,
  known: Pick<Changes, 'revision'>,
  ids: readonly unknown[],
): boolean {
  const count = revision - known.revision;
  return (
    count > changed.length || (count > 0 && changed.slice(-count).some(id => ids.includes(id)))
  );
}

function refusal(verdict: Exclude<Verdict, 'serving'>): AccessError {
  return new AccessError(verdict === 'no-address' ? 'not-found' : 'not-serving', REASONS[verdict]);
}
