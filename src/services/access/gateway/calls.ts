import { Semaphore } from '../../../kit/semaphore.ts';
import { isSameValue, type StoredRow } from '../../collections/remote/client-side.ts';
import { rowKey } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import type { Answer, Call, CallOf, Decision, WireQuery } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import { hashOfRows } from '../protocol/rows-hash.ts';
import { ScopedQuery, scopeOf } from './reads.ts';
import type { Caller, Services } from './services.ts';
import type { Subscription } from './subscription.ts';
import { BatchWriter, receiptsOf } from './writes.ts';

/** A read keeps its place until its rows are sent, which bounds the memory of a link. */
const READS_AT_ONCE = 8;
const ALL_ROWS: WireQuery = { conditions: {}, order: [], isReversed: false };
const DONE: Answer = { items: [], value: null };

/** Runs the calls of one link. */
export class Calls {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #subscriptions: ReadonlyMap<number, Subscription>;
  readonly #reads = new Semaphore(READS_AT_ONCE);
  readonly #batches = new Semaphore(1);

  constructor(
    services: Services,
    caller: Caller,
    subscriptions: ReadonlyMap<number, Subscription>,
  ) {
    this.#services = services;
    this.#caller = caller;
    this.#subscriptions = subscriptions;
  }

  /** Resolves when the call is answered. Never rejects. */
  async run(id: number, call: Call): Promise<void> {
    const caller = this.#caller;
    const work = async (): Promise<void> => caller.answer(id, await this.#answer(call));
    try {
      const line = call.type === 'send' ? this.#batches : this.#reads;
      await line.run(work, caller.signal);
    } catch (error) {
      if (!caller.signal.aborted) await caller.refuse(id, error);
    }
  }

  async #answer(call: Call): Promise<Answer> {
    const { ring, registry, admissions } = this.#services;
    const caller = this.#caller;
    const { device, signal } = caller;
    switch (call.type) {
      case 'read':
      case 'count':
      case 'whole':
        return this.#read(call);
      case 'send':
        return this.#send(call);
      case 'sync':
        await this.#subscriptions.get(call.subscription)?.sync(call.keys);
        return DONE;
      case 'receipts': {
        // These are the device's own, so it may read them after its removal.
        const { entries } = await ring
          .partition(receiptsOf(device, call.browser))
          .range({ limit: 1_000, signal });
        await caller.confirm();
        return { items: entries, value: null };
      }
      case 'hasMerged':
        return { items: [], value: await ring.lineage.hasMerged(call.lineage, { signal }) };
      case 'accept':
        await admissions.accept(call.secret, device, signal);
        await caller.confirm(); // Tells the client its user.
        return DONE;
      default: {
        const answer = await registry.run(call, device, { signal });
        await caller.confirm(); // The call may have changed the caller.
        return answer;
      }
    }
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
      const reading = readAs(user);
      await Promise.allSettled([reading]); // An error, too, may depend on the rows.
      user = await this.#caller.confirm();
      if (isSameValue(scopes, scopesOf(user))) return reading;
    }
    throw new AccessError('busy', "the user's rights kept changing during the call");
  }

  async #send(call: CallOf<'send'>): Promise<Answer> {
    const { results, changes, isDenied, receipts } = await new BatchWriter(
      this.#services,
      this.#caller,
      call,
    ).decide();
    // The client takes the actions out of its overlay, so its copies must have their rows by then.
    const syncs = [...this.#subscriptions.values()].map(async subscription => {
      const { topic } = subscription;
      const written = changes.filter(
        ({ context }) => topic.type === 'copy' && context.name === topic.collection,
      );
      if (written.length > 0) await subscription.sync(written.map(({ id }) => rowKey(id)));
    });
    await Promise.all(syncs);
    return { items: results, value: { isDenied, receipts } satisfies Decision };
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
