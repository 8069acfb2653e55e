import { Semaphore } from '../../../kit/semaphore.ts';
import { isSameValue, type StoredRow } from '../../collections/remote/client-side.ts';
import { rowKey, type RowChange } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import type { Answer, CallOf, WireQuery } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import { hashOfRows } from '../protocol/rows-hash.ts';
import { ScopedQuery, scopeOf } from './reads.ts';
import type { Caller, Services } from './services.ts';
import type { Subscription } from './subscription.ts';

/** A read keeps its place until its rows are sent, which bounds the memory of a link. */
const READS_AT_ONCE = 8;
const ALL_ROWS: WireQuery = { conditions: {}, order: [], isReversed: false };

/** The calls of one link that send rows. */
export class RowCalls {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #subscriptions: ReadonlyMap<number, Subscription>;
  readonly #reads = new Semaphore(READS_AT_ONCE);

  constructor(
    services: Services,
    caller: Caller,
    subscriptions: ReadonlyMap<number, Subscription>,
  ) {
    this.#services = services;
    this.#caller = caller;
    this.#subscriptions = subscriptions;
  }

  /** Resolves when the call is answered. */
  run(id: number, call: CallOf<'read' | 'count' | 'whole' | 'sync'>): Promise<void> {
    const caller = this.#caller;
    const work = async (): Promise<void> =>
      caller.answer(id, await (call.type === 'sync' ? this.#sync(call) : this.#read(call)));
    return call.type === 'sync' ? work() : this.#reads.run(work, caller.signal);
  }

  /** Reads for the user that the link had, and again if the confirmed user has another scope. */
  async #read(call: CallOf<'read' | 'count' | 'whole'>): Promise<Answer> {
    const { rules, limits } = this.#services;
    const { signal } = this.#caller;
    const all = (call.type === 'whole' ? call.copies : [call]).map(one =>
      rules.collection(one.collection),
    );
    const readAs = async (user: User): Promise<Answer> => {
      const wire = call.type === 'whole' ? ALL_ROWS : call.query;
      const queries = all.map(
        served => new ScopedQuery(served, wire, scopeOf(rules, served, user), limits),
      );
      if (call.type === 'whole') return wholeAnswer(call, await ScopedQuery.whole(queries, signal));
      const [query] = queries as [ScopedQuery];
      if (call.type === 'count') return { items: [], value: await query.count(signal) };
      const { rows, end } = await query.read(call.size, call.after, signal);
      return { items: rows, value: end };
    };
    const scopesOf = (user: User) => all.map(served => rules.scope(served, user));
    let { user } = this.#caller;
    for (let count = 0; count < 3; count++) {
      const scopes = scopesOf(user);
      const asked = user;
      const reading = scopes.includes(null)
        ? readAs(asked)
        : this.#caller.inTurn(() => readAs(asked));
      await Promise.allSettled([reading]); // An error, too, may depend on the rows.
      user = await this.#caller.confirm();
      if (isSameValue(scopes, scopesOf(user))) return reading;
    }
    throw new AccessError('busy', "the user's rights kept changing during the call");
  }

  async #sync({ subscription, keys }: CallOf<'sync'>): Promise<Answer> {
    await this.#subscriptions.get(subscription)?.sync(keys);
    return { items: [], value: null };
  }

  /** Called between the commit of a batch and its answer. */
  async afterBatch(changes: readonly RowChange[]): Promise<void> {
    // The client takes the actions out of its overlay, so its copies must have their rows by then.
    const syncs = [...this.#subscriptions.values()].map(async subscription => {
      const { topic } = subscription;
      const written = changes.filter(
        ({ context }) => topic.type === 'copy' && context.name === topic.collection,
      );
      if (written.length > 0) await subscription.sync(written.map(({ id }) => rowKey(id)));
    });
    await Promise.all(syncs);
  }
}

/** The value has the number of rows that are sent for each collection, or null where the client's copy has them. */
function wholeAnswer(
  { copies }: CallOf<'whole'>,
  tables: readonly (readonly StoredRow[])[],
): Answer {
  const sent = tables.map((rows, at) => (hashOfRows(rows) === copies[at]?.hash ? null : rows));
  return { items: sent.flatMap(rows => rows ?? []), value: sent.map(rows => rows?.length ?? null) };
}
