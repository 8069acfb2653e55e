import { sizeOf } from '../../../kit/value-size.ts';
import { isSameValue } from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';
import {
  PRESENCE_BYTES_MAX,
  type Answer,
  type Call,
  type ClientFrame,
  type GatewayFrame,
  type Topic,
} from '../protocol/frames.ts';
import { isPerson, type User } from '../protocol/levels.ts';
import { isAhead, type Reading, type Standing } from './authority.ts';
import { Budget, type Pool } from './budgets.ts';
import { Calls, isForWrites } from './calls.ts';
import { LinkOutput, type OutputPorts } from './link-output.ts';
import type { Caller } from './services.ts';
import { grantOf, Subscription } from './subscription.ts';

export type Pools = Readonly<Record<'visitors' | 'people', Pool>>;

export interface LinkPorts extends OutputPorts {
  readonly device: string;
  readonly reading: Reading;
  readonly standing: Standing;
  readonly pools: Pools;
}

/** A link whose client has proved its device key. */
export class Link implements Caller {
  readonly device: string;
  readonly reading: Reading;
  readonly output: LinkOutput;
  readonly #ports: LinkPorts;
  readonly #lifetime = new AbortController();
  readonly #subscriptions = new Map<number, Subscription>();
  readonly #calls: Calls;
  readonly #reads: Budget;
  /** An outbox waits for its offline copies, so these count as writes. */
  readonly #writes: Budget;
  /** For the pieces of uploads. Their quota bounds them, instead of a rate. */
  readonly #pieces: Budget;
  /** Each function takes a subscription out of its pool. */
  readonly #charges = new Map<number, () => void>();
  #standing: Standing;

  constructor(ports: LinkPorts) {
    this.#ports = ports;
    this.device = ports.device;
    this.reading = ports.reading;
    this.output = new LinkOutput(ports, this.signal);
    this.#standing = ports.standing;
    const { ring, limits } = ports.services;
    this.#reads = new Budget(ring.environment, limits);
    this.#writes = new Budget(ring.environment, limits);
    const noRates = { callsPerSecond: Infinity, bytesPerSecond: Infinity };
    this.#pieces = new Budget(ring.environment, { ...limits, ...noRates });
    this.#calls = new Calls(ports.services, this, this.#subscriptions);
  }

  get user(): User {
    return this.#standing.user;
  }

  get signal(): AbortSignal {
    return this.#lifetime.signal;
  }

  get #pool(): Pool {
    return this.#ports.pools[isPerson(this.user) ? 'people' : 'visitors'];
  }

  /** Returns false for a frame that the protocol does not allow now. */
  onFrame(given: ClientFrame, givenByteCount: number): boolean {
    const own = this.output.take(given, givenByteCount);
    if (typeof own === 'string') return own === 'taken';
    const { frame, byteCount } = own;
    switch (frame.type) {
      case 'call':
        this.#throttle(frame.id, this.#call(frame.id, frame.call, byteCount));
        return true;
      case 'subscribe':
        if (this.#subscriptions.has(frame.id)) return false;
        this.#throttle(frame.id, this.#subscribe(frame.id, frame.topic, byteCount));
        return true;
      case 'unsubscribe':
        this.#unsubscribe(frame.id);
        return true;
      case 'present': {
        const subscription = this.#subscriptions.get(frame.id);
        if (sizeOf([frame.state, frame.pointer]) > PRESENCE_BYTES_MAX) return false;
        if (subscription?.topic.type === 'presence') {
          subscription.present(frame.state, frame.pointer);
        }
        return true;
      }
      default:
        return frame.type === 'pong';
    }
  }

  /** When the user's records were last read. */
  get readAtMs(): number {
    return this.#standing.readAtMs;
  }

  async confirm(): Promise<User> {
    const reading = await this.#ports.services.authority
      .confirm()
      .catch((error: unknown) => this.#fail(error));
    return this.review(reading);
  }

  /** The user at this reading. The client and the subscriptions hear of a change. */
  async review(reading: Reading, { isCached = true } = {}): Promise<User> {
    if (
      reading.lineage !== this.reading.lineage ||
      reading.root.address !== this.reading.root.address
    ) {
      this.#fail(
        new AccessError('unreachable', 'the gateway has moved to another address or lineage'),
      );
    }
    const standing = await this.#ports.services.authority
      .standing(reading, this.device, isCached ? this.#standing : null)
      .catch((error: unknown) => this.#fail(error));
    this.signal.throwIfAborted();
    const known = this.#standing;
    if (!isAhead(known, standing) && standing.readAtMs >= known.readAtMs) this.#adopt(standing);
    return standing.user;
  }

  answer(id: number, answer: Answer): Promise<void> {
    return this.output.answer(id, answer);
  }

  refuse(id: number, error: unknown): Promise<void> {
    return this.output.refuse(id, error);
  }

  send(frame: GatewayFrame): void {
    this.output.send(frame);
  }

  excuse(byteCount: number): void {
    this.#ports.flood.excuse(byteCount);
  }

  pace(): Promise<void> {
    return this.#pool.pace();
  }

  inTurn<T>(read: () => Promise<T>): Promise<T> {
    return this.#pool.reads.run(read, this.signal);
  }

  /** The channel has closed. */
  stop(): void {
    this.#lifetime.abort(new AccessError('aborted', 'the link is closed'));
    this.output.stop();
    for (const id of this.#subscriptions.keys()) this.#unsubscribe(id);
  }

  /** Returns the limit that refuses the call, or null. */
  #call(id: number, call: Call, byteCount: number): string | null {
    const { openCalls } = this.#ports.services.limits;
    const topic =
      call.type === 'sync' ? this.#subscriptions.get(call.subscription)?.topic : undefined;
    const other = call.type === 'uploadPiece' ? this.#pieces : this.#budgetOf(topic);
    const budget = isForWrites(call) ? this.#writes : other;
    if (budget.callCount >= openCalls) return `a client has at most ${openCalls} open calls`;
    const refusal = budget.take(byteCount);
    if (refusal) return refusal;
    budget.callCount += 1;
    void this.#calls.run(id, call).then(() => (budget.callCount -= 1));
    return null;
  }

  /** Returns the limit that refuses the subscription, or null. */
  #subscribe(id: number, topic: Topic, byteCount: number): string | null {
    const { services } = this.#ports;
    const { subscriptions, copies } = services.limits;
    const budget = this.#budgetOf(topic);
    const [countMax, what] =
      topic.type === 'copy' ? [copies, 'offline collections'] : [subscriptions, 'live queries'];
    if (budget.subscriptionCount >= countMax) return `a client has at most ${countMax} ${what}`;
    const refusal = budget.take(byteCount);
    if (refusal) return refusal;
    if (topic.type !== 'copy') {
      const { key } = grantOf(services, topic, this.user);
      const full = this.#pool.refusal(key);
      if (full) return full;
      this.#charges.set(id, this.#pool.add(key));
    }
    budget.subscriptionCount += 1;
    this.#subscriptions.set(id, new Subscription(id, topic, this, services));
    return null;
  }

  #unsubscribe(id: number): void {
    const subscription = this.#subscriptions.get(id);
    if (!subscription) return;
    subscription.stop();
    this.#budgetOf(subscription.topic).subscriptionCount -= 1;
    this.#charges.get(id)?.();
    this.#charges.delete(id);
    this.#subscriptions.delete(id);
  }

  #budgetOf(topic: Topic | undefined): Budget {
    return topic?.type === 'copy' ? this.#writes : this.#reads;
  }

  #adopt(standing: Standing): void {
    const hasChanged = !isSameValue(standing.user, this.user);
    this.#standing = standing;
    if (!hasChanged) return;
    this.send({ type: 'user', user: this.user });
    for (const [id, subscription] of this.#subscriptions) {
      subscription.wake();
      const release = this.#charges.get(id);
      if (!release) continue;
      release();
      const { key } = grantOf(this.#ports.services, subscription.topic, this.user);
      this.#charges.set(id, this.#pool.add(key));
    }
  }

  /** The client repeats its frame later. */
  #throttle(id: number, message: string | null): void {
    if (message === null) return;
    this.send({
      type: 'error',
      id,
      failure: { name: 'AccessError', code: 'busy', message },
      isThrottled: true,
    });
  }

  #fail(error: unknown): never {
    this.#ports.end(error);
    throw error;
  }
}
