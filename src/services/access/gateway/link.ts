import type { Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { sleep } from '../../../kit/waiting.ts';
import { isSameValue, Turns } from '../../collections/remote/client-side.ts';
import type { Channel } from '../channels/channel.ts';
import { AccessError } from '../errors.ts';
import {
  encodeFrame,
  PRESENCE_BYTES_MAX,
  type Answer,
  type ClientFrame,
  type GatewayFrame,
} from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import type { Reading, Standing } from './authority.ts';
import { Calls } from './calls.ts';
import { publicFailure } from './failures.ts';
import type { Budget } from './limits.ts';
import type { Caller, Services } from './services.ts';
import { Subscription } from './subscription.ts';

/** A frame of items ends after this size. With one more row of 1 MiB, it is still below the limit of frames. */
const PART_BYTES = 2 ** 19;
const DRAIN_MS = 20;

export interface LinkPorts {
  readonly services: Services;
  readonly channel: Channel;
  readonly device: string;
  readonly reading: Reading;
  readonly standing: Standing;
  budgetOf(user: User): Budget;
  /** Closes the channel, and tells the client why. */
  end(error: unknown): void;
}

/** A link whose client has proved its device key. */
export class Link implements Caller {
  readonly device: string;
  readonly reading: Reading;
  readonly #ports: LinkPorts;
  readonly #lifetime = new AbortController();
  readonly #subscriptions = new Map<number, Subscription>();
  readonly #calls: Calls;
  readonly #sending = new Turns();
  #standing: Standing;
  #budget: Budget;
  #callCount = 0;

  constructor(ports: LinkPorts) {
    this.#ports = ports;
    this.device = ports.device;
    this.reading = ports.reading;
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
  onFrame(frame: ClientFrame, byteCount: number): boolean {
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

  answer(id: number, { items, value }: Answer): Promise<void> {
    return this.#sending.take(async () => {
      let [part, byteCount]: [Value[], number] = [[], 0];
      for (const item of items) {
        part.push(item);
        byteCount += sizeOf(item);
        if (byteCount < PART_BYTES) continue;
        await this.#sendInTurn({ type: 'items', id, items: part });
        [part, byteCount] = [[], 0];
      }
      await this.#sendInTurn({ type: 'answer', id, items: part, value });
    });
  }

  refuse(id: number, error: unknown): Promise<void> {
    const failure = publicFailure(error, this.#ports.services.reporter);
    return this.#sending.take(() => this.send({ type: 'error', id, failure, isThrottled: false }));
  }

  /** The channel closes itself if too much is unsent. */
  send(frame: GatewayFrame): void {
    if (!this.signal.aborted) this.#ports.channel.send(encodeFrame(frame));
  }

  /** The channel has closed. */
  stop(): void {
    this.#lifetime.abort(new AccessError('aborted', 'the link is closed'));
    this.#charge(-1);
    for (const subscription of this.#subscriptions.values()) subscription.stop();
    this.#subscriptions.clear();
  }

  /** Waits while the channel is full, unless it stops sending. */
  async #sendInTurn(frame: GatewayFrame): Promise<void> {
    const { channel, services } = this.#ports;
    const { ring, limits } = services;
    let [leastBytes, endMs] = [Infinity, Infinity];
    while (channel.unsentBytes > limits.frameBytes && !this.signal.aborted) {
      if (channel.unsentBytes < leastBytes) {
        [leastBytes, endMs] = [channel.unsentBytes, ring.environment.now() + limits.silenceMs];
      } else if (ring.environment.now() > endMs) {
        this.#ports.end(new AccessError('busy', 'the client does not read its frames'));
      }
      await sleep(ring.environment, DRAIN_MS, this.signal);
    }
    this.send(frame);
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
