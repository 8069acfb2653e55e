import { Semaphore } from '../../../kit/semaphore.ts';
import { isRetired } from '../../../kit/restores.ts';
import {
  isFileCall,
  type Answer,
  type Call,
  type CallOf,
  type Decision,
  type FileCall,
} from '../protocol/frames.ts';
import { isPerson } from '../protocol/levels.ts';
import type { FileCalls } from './attachments/file-calls.ts';
import { loadFileCalls } from './attachments/on-demand.ts';
import { DeviceReceipts } from './device-receipts.ts';
import { denied } from './failures.ts';
import { mayAsk } from './registry.ts';
import { RowCalls } from './row-calls.ts';
import type { Caller, Services } from './services.ts';
import type { Subscription } from './subscription.ts';
import { BatchWriter } from './writes.ts';

const PEOPLE_CALLS_AT_ONCE = 4;
const DONE: Answer = { items: [], value: null };

type RowCall = CallOf<'read' | 'count' | 'whole' | 'sync' | 'edit'>;

function isRowCall(call: Call): call is RowCall {
  return ['read', 'count', 'whole', 'sync', 'edit'].includes(call.type);
}

/** Whether the caller repeats its own removal, whose answer was lost. */
function isOwnRemoval(call: Call, { device, user }: Caller): boolean {
  if (!user.isRemoved) return false;
  return call.type === 'remove'
    ? call.id === user.id
    : call.type === 'removeDevice' && call.id === device;
}

/** Whether an outbox needs the call, or a visitor needs it in order to write. */
export function isForWrites({ type }: Call): boolean {
  return ['send', 'receipts', 'hasMerged', 'accept'].includes(type);
}

/** Runs the calls of one link. */
export class Calls {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #rows: RowCalls;
  readonly #people = new Semaphore(PEOPLE_CALLS_AT_ONCE);
  readonly #writes = new Semaphore(1);
  #files: FileCalls | undefined;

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
      if (isFileCall(call)) {
        const { FileCalls } = await loadFileCalls(this.#services.ring);
        return await (this.#files ??= new FileCalls(this.#services, caller)).run(id, call);
      }
      const line = isForWrites(call) ? this.#writes : this.#people;
      await line.run(async () => caller.answer(id, await this.#answer(call)), caller.signal);
    } catch (error) {
      if (!caller.signal.aborted) await caller.refuse(id, error);
    }
  }

  async #answer(call: Exclude<Call, RowCall | FileCall>): Promise<Answer> {
    const { ring, registry, groups, admissions } = this.#services;
    const caller = this.#caller;
    const { device, signal } = caller;
    switch (call.type) {
      case 'send':
        return this.#send(call);
      case 'receipts': {
        // These are the device's own, so it may read them after its removal.
        const { lineage } = caller.reading;
        const receipts = new DeviceReceipts(device, { browser: call.browser, lineage });
        const items = await this.#forOutbox(() => receipts.read(ring));
        await caller.confirm();
        return { items, value: null };
      }
      case 'hasMerged': {
        const [value, isOver] = await this.#forOutbox(() =>
          Promise.all([
            ring.lineage.hasMerged(call.lineage, { signal }),
            isRetired(ring, call.lineage),
          ]),
        );
        return { items: [isOver], value };
      }
      case 'accept':
        await admissions.accept(call, caller);
        await caller.confirm(); // Tells the client its user.
        return DONE;
      case 'groups': {
        const { nonce, call: own } = call;
        if (!groups.mayAsk(own, caller.user) && !groups.mayAsk(own, await caller.confirm())) {
          throw denied();
        }
        const answer = await groups.run(own, { device, nonce }, { signal });
        await caller.confirm(); // The call may have changed the caller's groups.
        return answer;
      }
      default: {
        if (isOwnRemoval(call, caller)) return DONE;
        // A call that is denied anyway begins no transaction.
        if (!mayAsk(call, caller.user) && !mayAsk(call, await caller.confirm())) throw denied();
        const answer = await registry.run(call, device, { signal });
        await caller.confirm(); // The call may have changed the caller.
        return answer;
      }
    }
  }

  /** A visitor has no write that could be held up. */
  #forOutbox<T>(read: () => Promise<T>): Promise<T> {
    return isPerson(this.#caller.user) ? read() : this.#caller.inTurn(read);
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
