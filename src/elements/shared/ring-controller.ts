import { ContextConsumer } from '@lit/context';
import type { LitElement, ReactiveController } from 'lit';
import type { Tabring, TabringEventMap } from '../../api/tabring.ts';
import { logoutOf } from '../../kit/logout.ts';
import { joinStateContext, ringContext, type JoinState } from './context.ts';

export interface RingControllerOptions {
  /** Called for every event of the ring while the host is connected. */
  readonly listeners?: {
    readonly [K in keyof TabringEventMap]?: (event: TabringEventMap[K]) => void;
  };
  /** Called when the host's ring has changed, or it no longer has one. */
  readonly onRing?: (ring: Tabring | undefined) => void;
}

/**
 * Finds the ring of its host, and listens to it: the host's own `ring` if it is set, else that of the enclosing
 * `<tab-ring>`. Listens only while the host is connected, and forgets a `<tab-ring>` from which the host has been
 * removed.
 */
export class RingController implements ReactiveController {
  readonly #host: LitElement;
  readonly #options: RingControllerOptions;
  readonly #consumer: ContextConsumer<typeof ringContext, LitElement>;
  readonly #stateConsumer: ContextConsumer<typeof joinStateContext, LitElement>;
  #own: Tabring | undefined;
  #provided: Tabring | undefined;
  /** Stays when the enclosing `<tab-ring>` loses its ring, until that element joins again. */
  #lastProvided: Tabring | undefined;
  #joinState: JoinState | 'waiting' | number | undefined;
  #followed: Tabring | undefined;
  /** Whether the host was removed from the page, and has found no enclosing ring since. */
  #isLoose = false;
  #stops: (() => void)[] = [];

  constructor(host: LitElement, options: RingControllerOptions = {}) {
    this.#host = host;
    this.#options = options;
    this.#consumer = new ContextConsumer(host, {
      context: ringContext,
      subscribe: true,
      callback: ring => {
        this.#provided = ring;
        this.#lastProvided = ring ?? this.#lastProvided;
        this.#isLoose = false;
        this.#follow();
      },
    });
    this.#stateConsumer = new ContextConsumer(host, {
      context: joinStateContext,
      subscribe: true,
      callback: state => {
        this.#joinState = state;
        if (state === 'joining' || state === 'idle') this.#lastProvided = undefined;
      },
    });
    host.addController(this);
  }

  /** The current ring of the host. After `Tabring.forget` it has none, and so drops what it has read. */
  get ring(): Tabring | undefined {
    return this.isForgotten ? undefined : (this.#own ?? this.#provided);
  }

  /** Whether `Tabring.forget` has ended the host's ring. */
  get isForgotten(): boolean {
    return logoutOf(this.#own ?? this.#lastProvided) !== null;
  }

  /** The state of the enclosing `<tab-ring>`, which shows whether there will be a ring. */
  get joinState(): JoinState | undefined {
    if (this.isForgotten) return 'left';
    const state = this.#joinState;
    return state === 'waiting' || typeof state === 'number' ? 'joining' : state;
  }

  /** How much of a long download the join of the enclosing `<tab-ring>` has, from 0 to 1. */
  get joinProgress(): number | undefined {
    return typeof this.#joinState === 'number' ? this.#joinState : undefined;
  }

  /** Whether the join of the enclosing `<tab-ring>` waits for a browser with the data. */
  get isWaitingForData(): boolean {
    return this.#joinState === 'waiting';
  }

  /** The host's own ring, which takes precedence over the enclosing one. */
  set own(ring: Tabring | undefined) {
    this.#own = ring;
    this.#follow();
  }

  hostConnected(): void {
    // An enclosing `<tab-ring>` would have answered by now.
    if (this.#isLoose) this.#forget();
    this.#follow();
    // An element may be defined before `<tab-ring>` is: then its request was not received.
    if (customElements.get('tab-ring') !== undefined) return;
    void customElements.whenDefined('tab-ring').then(() => {
      if (!this.#host.isConnected) return;
      this.#consumer.hostConnected();
      this.#stateConsumer.hostConnected();
    });
  }

  hostDisconnected(): void {
    this.#isLoose = true;
    // A move within the page removes the host and inserts it again before microtasks run.
    queueMicrotask(() => {
      if (!this.#host.isConnected) this.#forget();
    });
  }

  #forget(): void {
    this.#isLoose = false;
    this.#provided = undefined;
    this.#lastProvided = undefined;
    this.#joinState = undefined;
    this.#follow();
  }

  #follow(): void {
    const ring = this.#host.isConnected ? this.ring : undefined;
    if (ring === this.#followed) return;
    for (const stop of this.#stops) stop();
    this.#followed = ring;
    this.#stops = ring === undefined ? [] : this.#listen(ring);
    this.#options.onRing?.(ring);
    this.#host.requestUpdate();
  }

  #listen(ring: Tabring): (() => void)[] {
    const listeners = Object.entries(this.#options.listeners ?? {});
    const stops = listeners.map(([type, listener]) =>
      ring.on(type as keyof TabringEventMap, listener as (event: Event) => void),
    );
    return [...stops, ring.on('statuschange', () => this.#follow())];
  }
}
