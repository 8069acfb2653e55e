import * as v from 'valibot';
import { onLeave } from '../../../kit/closing.ts';
import { sleep } from '../../../kit/waiting.ts';
import { TabringError, type Pipe, type Tabring, type Value } from '../../../index.ts';
import { handlerOf, newAddress, peerOf } from './address.ts';
import { TICK_MS } from './limits.ts';
import { description, placesReply, placesRequest } from './messages.ts';
import type { Address, Description, PlacesReply, PlacesRequest } from './messages.ts';
import type { Link, Network } from './network.ts';
import { PipeLink } from './pipe-link.ts';

const REQUEST_TIMEOUT_MS = 2_000;

/** A source or viewer, as its network drives it. */
export interface Node {
  accept(link: Link): void;
  tick(): void;
  describe(): Description | null;
  answer?(request: PlacesRequest): PlacesReply;
}

/** Asks a node for itself and its children. Rejects with a `TabringError` if it does not answer. */
export async function requestDescription(
  ring: Tabring,
  address: Address,
  options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<Description | null> {
  const { timeoutMs, signal } = options;
  const call = { handler: handlerOf(address), timeoutMs, ...(signal && { signal }) };
  const reply = await ring.request(peerOf(address), { type: 'describe' }, call);
  return v.is(description, reply) ? reply : null;
}

/** Runs one node on a ring: links are pipes, and questions are requests. */
export class RingNetwork implements Network {
  readonly address: Address;
  readonly browser: string;
  /** Reads pipes no faster than this, to imitate a slow line. */
  downloadKbps: number | null = null;
  readonly #ring: Tabring;
  readonly #stopping = new AbortController();
  #stops: (() => void)[] = [];
  #cancelTick = (): void => {};
  #lineFreeAtMs = 0;

  constructor(ring: Tabring) {
    this.#ring = ring;
    this.address = newAddress(ring.id, ring.environment);
    this.browser = ring.metrics().browser ?? this.address;
  }

  /** Serves the node until `stop`. Calls `onLeft` if the ring is left before. */
  start(node: Node, onLeft: () => void): void {
    const ring = this.#ring;
    const name = handlerOf(this.address);
    this.#stops = [
      ring.accept(name, pipe => node.accept(this.#linkOver(pipe))),
      ring.handle(name, (request: Value): Value =>
        node.answer && v.is(placesRequest, request) ? node.answer(request) : node.describe(),
      ),
      onLeave(ring, onLeft),
    ];
    const tick = (): void => {
      this.#cancelTick = ring.environment.after(TICK_MS, tick);
      node.tick();
    };
    this.#cancelTick = ring.environment.after(TICK_MS, tick);
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancelTick();
    for (const stop of this.#stops.splice(0)) stop();
  }

  now(): number {
    return this.#ring.environment.now();
  }

  random(): number {
    return this.#ring.environment.random();
  }

  connect(to: Address, done: (link: Link | null) => void): void {
    const pipe = this.#ring.connect(peerOf(to), handlerOf(to), { priority: 'live' });
    this.#settle(pipe, open => done(open && this.#linkOver(open)));
  }

  ask(source: Address, request: PlacesRequest, done: (reply: PlacesReply | null) => void): void {
    const options = { handler: handlerOf(source), timeoutMs: REQUEST_TIMEOUT_MS };
    const reply = this.#ring.request(peerOf(source), request, options);
    this.#settle(reply, value => done(v.is(placesReply, value) ? value : null));
  }

  /** Calls back with the result, or with null after a failure of the network. */
  #settle<T>(call: Promise<T>, done: (result: T | null) => void): void {
    const { environment } = this.#ring;
    call
      .then(done, (error: unknown) => {
        done(null);
        if (!(error instanceof TabringError)) throw error;
      })
      .catch((error: unknown) => environment.reportError(error));
  }

  #linkOver(pipe: Pipe): Link {
    return new PipeLink(pipe, this.#ring.environment, bytes => this.#throttle(bytes));
  }

  #throttle(bytes: number): Promise<void> | undefined {
    if (this.downloadKbps === null) return undefined;
    const nowMs = this.now();
    // A timer that fires a little late must not lower the rate.
    this.#lineFreeAtMs = Math.max(this.#lineFreeAtMs, nowMs - 20) + (bytes * 8) / this.downloadKbps;
    const waitMs = this.#lineFreeAtMs - nowMs;
    return waitMs > 0 ? sleep(this.#ring.environment, waitMs, this.#stopping.signal) : undefined;
  }
}
