import type { Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import type { RowId } from '../../collections/index.ts';
import {
  isSameValue,
  latestVersion,
  type Outcome,
  type Read,
  type Snapshot,
} from '../../collections/remote/client-side.ts';
import { rowKey, rowOrderOf } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import {
  READS_BYTES_MAX,
  type CallOf,
  type ReadHead,
  type ReadRow,
  type Topic,
  type WireRead,
} from '../protocol/frames.ts';
import { isPerson, type User } from '../protocol/levels.ts';
import { publicFailure } from './failures.ts';
import { ScopedQuery, scopeOf } from './reads.ts';
import type { Services } from './services.ts';
import { WatchSource } from './watch-source.ts';

type ReadsTopic = Extract<Topic, { type: 'reads' }>;

/** A read by key, or one value of a list, counts as this part of a live query. */
const KEY_WEIGHT = 0.1;

/** One read of the client under its scope. Without `read`, its outcome needs no rows. */
interface Planned {
  readonly scope: unknown;
  readonly weight: number;
  readonly scoped?: ScopedQuery;
  readonly read?: Read;
  outcome: Outcome | undefined;
  /** The outcome that the entries have, their keys, and their size. */
  shown?: {
    readonly outcome: Outcome;
    readonly keys: readonly string[];
    readonly byteCount: number;
  };
}

const topicIds = new WeakMap<Topic, number>();
let topicCount = 0;

/** What the live functions of each person, of all people and of all visitors weigh at a gateway. */
const weights = new WeakMap<Services, Map<string, number>>();

/** The reads of a topic change, so no other subscription shares its source. Any change of the user opens another. */
export function sourceKey(topic: ReadsTopic, user: User): readonly unknown[] {
  if (!topicIds.has(topic)) topicIds.set(topic, ++topicCount);
  return [topic.type, topicIds.get(topic), user];
}

/** Changes the reads of a subscription. Its next `sync` follows them. */
export function editReads(topic: Topic | undefined, { add, drop }: CallOf<'edit'>): void {
  if (topic?.type !== 'reads') {
    throw new AccessError('busy', 'the gateway has no room for another live function');
  }
  const dropped = new Set(drop);
  const reads = [...topic.reads.filter(({ id }) => !dropped.has(id)), ...add];
  if (sizeOf(reads) > READS_BYTES_MAX) {
    throw new AccessError('too-large', 'the conditions of a live function have at most 1.75 MiB');
  }
  topic.reads = reads;
}

/** The rows of all reads of a client's live function, as of one moment. See `ReadHead` for the entries. */
export class ReadsSource extends WatchSource {
  readonly #services: Services;
  readonly #topic: ReadsTopic;
  readonly #user: User;
  #planned = new Map<WireRead, Planned>();
  #weight = 0;

  constructor(services: Services, topic: ReadsTopic, user: User) {
    super(services.ring);
    this.#services = services;
    this.#topic = topic;
    this.#user = user;
  }

  override stop(): void {
    super.stop();
    this.#weigh(0);
  }

  protected async show(take: (reads: readonly Read[]) => Promise<Snapshot>): Promise<void> {
    const planned = this.#plan();
    const all = [...planned.values()];
    this.#weigh(all.reduce((sum, { weight }) => sum + weight, 0));
    const snapshot = await take(all.flatMap(({ read }) => read ?? []));
    for (const one of all) if (one.read) one.outcome = snapshot.get(one.read);
    this.#show(planned);
  }

  protected onError(error: unknown): void {
    this.stop(); // The client subscribes anew.
    this.fail(error);
  }

  /** A rule may depend on more than the user, so it is asked each time. */
  #plan(): Map<WireRead, Planned> {
    const { rules, limits } = this.#services;
    const scopes = new Map<string, ReturnType<typeof scopeOf>>();
    const plan = (wire: WireRead): Planned => {
      const known = this.#planned.get(wire);
      try {
        const served = rules.collection(wire.collection);
        const scope = scopes.get(wire.collection) ?? scopeOf(rules, served, this.#user);
        scopes.set(wire.collection, scope);
        if (known && isSameValue(known.scope, scope)) return known;
        const scoped = new ScopedQuery(served, wire.query, scope, limits);
        const read = scoped.readOf({
          size: wire.size ?? limits.rowCount + 1,
          after: wire.after ?? undefined,
        });
        if (!read) {
          return { scope, weight: KEY_WEIGHT, outcome: { page: { rows: [], end: null } } };
        }
        return {
          scope,
          weight: weightOf(read.query, read.context.key),
          scoped,
          read,
          outcome: undefined,
        };
      } catch (error) {
        return known?.scope === null
          ? known
          : { scope: null, weight: KEY_WEIGHT, outcome: { error } };
      }
    };
    return new Map(this.#topic.reads.map(wire => [wire, plan(wire)]));
  }

  /** Throws if the person or the gateway has no room for this weight. */
  #weigh(weight: number): void {
    const { limits } = this.#services;
    const { id } = this.#user;
    const all = weights.get(this.#services) ?? new Map<string, number>();
    weights.set(this.#services, all);
    const own = Math.round(weight);
    const pool = isPerson(this.#user) ? 'people' : 'visitors';
    if (own > 2 * limits.subscriptions) {
      const text = `a live function has at most ${2 * limits.subscriptions} queries; ten reads by key count as one`;
      throw new AccessError('too-large', text);
    }
    const accounts = new Map<string, number>([[pool, limits[pool].subscriptions]]);
    if (id !== null) accounts.set(id, 10 * limits.subscriptions);
    const added = own - this.#weight;
    if (added > 0 && [...accounts].some(([name, max]) => (all.get(name) ?? 0) + added > max)) {
      throw new AccessError(
        'busy',
        'the gateway has no room for the queries of this live function',
      );
    }
    for (const name of accounts.keys()) {
      if (all.set(name, (all.get(name) ?? 0) + added).get(name) === 0) all.delete(name);
    }
    this.#weight = own;
  }

  #show(planned: Map<WireRead, Planned>): void {
    const { limits } = this.#services;
    const changes = new Map<string, Value | undefined>();
    for (const [wire, { shown, outcome }] of this.#planned) {
      const isKept = planned.get(wire)?.shown === shown && shown?.outcome === outcome;
      for (const key of isKept ? [] : (shown?.keys ?? [])) changes.set(key, undefined);
    }
    let rowCount = 0;
    let byteCount = 0;
    for (const [{ id }, one] of planned) {
      if (!one.shown || one.shown.outcome !== one.outcome) {
        const entries = this.#entriesOf(id, one);
        for (const [key, entry] of entries) changes.set(key, entry);
        const keys = entries.map(([key]) => key);
        one.shown = { outcome: one.outcome as Outcome, keys, byteCount: sizeOf(entries) };
      }
      rowCount += one.shown.keys.length - 1;
      byteCount += one.shown.byteCount;
      if (rowCount <= 2 * limits.rowCount && byteCount <= 2 * limits.rowBytes) continue;
      const text = `a live function reads at most ${2 * limits.rowCount} rows and ${2 * limits.rowBytes} bytes`;
      throw new AccessError('too-large', text);
    }
    this.#planned = planned;
    // An old page needs the latest versions to know which fields the rows have lost.
    const names = new Set([...planned.values()].flatMap(({ read }) => read?.context.name ?? []));
    this.change(
      changes,
      Array.from(names, name => [name, latestVersion(this.#services.ring, name) ?? null]),
    );
  }

  #entriesOf(id: number, { scoped, read, outcome }: Planned): [string, Value][] {
    const { reporter } = this.#services;
    const head = (value: ReadHead): [string, Value] => [String(id), value];
    try {
      if (outcome && 'error' in outcome) throw outcome.error;
      if (!scoped || !read || !outcome) return [head({ id, end: null })];
      const { context, query } = read;
      const { rows, end } = scoped.pageOf(outcome);
      const order = rowOrderOf(context, query);
      const entries = rows.map((row): [string, Value] => [
        `${id} ${rowKey(row[context.key] as RowId)}`,
        [order.placeOf(row) ?? '', row, id] satisfies ReadRow,
      ]);
      return [head({ id, end }), ...entries];
    } catch (error) {
      return [head({ id, failure: publicFailure(error, reporter) })];
    }
  }
}

function weightOf({ equal, ranges }: Read['query'], key: string): number {
  const keyCount = equal.has(key) ? 1 : ranges.get(key)?.in?.length;
  if (keyCount !== undefined) return Math.max(1, keyCount) * KEY_WEIGHT;
  const spanCount = [...ranges.values()].reduce((all, one) => all * (one.in?.length ?? 1), 1);
  // A query with more combinations is refused by itself.
  return Math.max(1, Math.min(spanCount, 1_000) * KEY_WEIGHT);
}
