import { sizeOf } from '../../../kit/value-size.ts';
import { isSameValue } from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';
import {
  PRESENCE_BYTES_MAX,
  type Answer,
  type ClientFrame,
  type GatewayFrame,
} from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import type { Reading, Standing } from './authority.ts';
import { Calls } from './calls.ts';
import type { Budget } from './limits.ts';
import { LinkOutput, type OutputPorts } from './link-output.ts';
import type { Caller } from './services.ts';
import { Subscription } from './subscription.ts';

export interface LinkPorts extends OutputPorts {
  readonly device: string;
  readonly reading: Reading;
  readonly standing: Standing;
  budgetOf(user: User): Budget;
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
  #standing: Standing;
  #budget: Budget;
  #callCount = 0;

  constructor(ports: LinkPorts) {
    this.#ports = ports;
    this.device = ports.device;
    this.reading = ports.reading;
    this.output = new LinkOutput(ports, this.signal);
    this.#standing = ports.standing;
    this.#budget = ports.budgetOf(this.user);
    this.#charge(1);
    this.#calls = new Calls(ports.services, this, this.#subscriptions);
  }

  get user(): User {
    return this.#standing.user;
  }

  get signal(): AbortSignal {
    return this.#lifetime.signal;
  }

  /** Returns false for a frame that the protocol does not allow now. */
  onFrame(given: ClientFrame, givenByteCount: number): boolean {
    const own = this.output.take(given, givenByteCount);
    if (typeof own === 'string') return own === 'taken';
    const { frame, byteCount } = own;
    switch (frame.type) {
      case 'call':
        if (
          !this.#admit(frame.id, byteCount, this.#callCount < this.#ports.services.limits.openCalls)
        ) {
          return true;
        }
        this.#callCount += 1;
        void this.#calls.run(frame.id, frame.call).then(() => (this.#callCount -= 1));
        return true;
      case 'subscribe':
        if (this.#subscriptions.has(frame.id)) return false;
        if (!this.#admit(frame.id, byteCount, true)) return true;
        if (this.#budget.subscriptionCount >= this.#ports.services.limits.subscriptions) {
          this.#throttle(
            frame.id,
            `a user has at most ${this.#ports.services.limits.subscriptions} live queries`,
          );
          return true;
        }
        this.#budget.subscriptionCount += 1;
        this.#subscriptions.set(
          frame.id,
          new Subscription(frame.id, frame.topic, this, this.#ports.services),
        );
        return true;
      case 'unsubscribe':
        this.#subscriptions.get(frame.id)?.stop();
        if (this.#subscriptions.delete(frame.id)) this.#budget.subscriptionCount -= 1;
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
    const { revision, readAtMs } = this.#standing;
    if (standing.revision >= revision && standing.readAtMs >= readAtMs) this.#adopt(standing);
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

  async pace(): Promise<void> {}

  inTurn<T>(read: () => Promise<T>): Promise<T> {
    return read();
  }

  /** The channel has closed. */
  stop(): void {
    this.#lifetime.abort(new AccessError('aborted', 'the link is closed'));
    this.#charge(-1);
    this.output.stop();
    for (const subscription of this.#subscriptions.values()) subscription.stop();
    this.#subscriptions.clear();
  }

  #adopt(standing: Standing): void {
    const hasChanged = !isSameValue(standing.user, this.user);
    this.#standing = standing;
    if (!hasChanged) return;
    this.#charge(-1);
    this.#budget = this.#ports.budgetOf(this.user);
    this.#charge(1);
    this.send({ type: 'user', user: this.user });
    for (const subscription of this.#subscriptions.values()) subscription.wake();
  }

  #charge(sign: 1 | -1): void {
    this.#budget.linkCount += sign;
    this.#budget.subscriptionCount += sign * this.#subscriptions.size;
  }

  #admit(id: number, byteCount: number, hasRoom: boolean): boolean {
    if (hasRoom && this.#budget.take(byteCount)) return true;
    this.#throttle(id, 'the user has made too many calls at this gateway');
    return false;
  }

  #throttle(id: number, message: string): void {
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
