import { Semaphore } from '../../../kit/semaphore.ts';
import type { Answer, Call, CallOf, Decision } from '../protocol/frames.ts';
import { RowCalls } from './row-calls.ts';
import type { Caller, Services } from './services.ts';
import type { Subscription } from './subscription.ts';
import { BatchWriter, receiptsOf } from './writes.ts';

const OTHERS_AT_ONCE = 4;
const DONE: Answer = { items: [], value: null };

type RowCall = CallOf<'read' | 'count' | 'whole' | 'sync'>;

function isRowCall(call: Call): call is RowCall {
  return ['read', 'count', 'whole', 'sync'].includes(call.type);
}

/** Runs the calls of one link. */
export class Calls {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #rows: RowCalls;
  readonly #others = new Semaphore(OTHERS_AT_ONCE);
  readonly #batches = new Semaphore(1);

  constructor(
    services: Services,
    caller: Caller,
    subscriptions: ReadonlyMap<number, Subscription>,
  ) {
    this.#services = services;
    this.#caller = caller;
    this.#rows = new RowCalls(services, caller, subscriptions);
  }

  /** Resolves when the call is answered. Never rejects. */
  async run(id: number, call: Call): Promise<void> {
    const caller = this.#caller;
    try {
      if (isRowCall(call)) return await this.#rows.run(id, call);
      const line = call.type === 'send' ? this.#batches : this.#others;
      await line.run(async () => caller.answer(id, await this.#answer(call)), caller.signal);
    } catch (error) {
      if (!caller.signal.aborted) await caller.refuse(id, error);
    }
  }

  async #answer(call: Exclude<Call, RowCall>): Promise<Answer> {
    const { ring, registry, admissions } = this.#services;
    const caller = this.#caller;
    const { device, signal } = caller;
    switch (call.type) {
      case 'send':
        return this.#send(call);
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

  async #send(call: CallOf<'send'>): Promise<Answer> {
    const { results, changes, isDenied, receipts } = await new BatchWriter(
      this.#services,
      this.#caller,
      call,
    ).decide();
    await this.#rows.afterBatch(changes);
    return { items: results, value: { isDenied, receipts } satisfies Decision };
  }
}
