import type { ReactiveController, ReactiveControllerHost } from 'lit';
import {
  live,
  Live,
  type LiveBindingOptions,
  type LiveFunction,
  type LiveState,
} from '../live/live.ts';
import type { PartitionStore } from '../support/store.ts';

/**
 * A Lit controller that updates its element with the result of a live function while the element is connected:
 *
 * ```ts
 * #today = new LiveController(this, () => this.ring, tx => shifts.in(tx).where({ day: this.day }).all(), () => [this.day]);
 * ```
 *
 * It begins anew when the ring or one of the dependencies has changed at an update. While there is no ring or client,
 * `state.isLoading` is true.
 */
export class LiveController<Value> implements ReactiveController {
  readonly #host: ReactiveControllerHost;
  readonly #read: LiveFunction<Value>;
  readonly #inputs: () => readonly [PartitionStore | null | undefined, ...unknown[]];
  readonly #options: LiveBindingOptions;
  #known: readonly unknown[] = [];
  #live: Live<Value> | undefined;
  #isConnected = false;
  #stop: (() => void) | undefined;

  constructor(
    host: ReactiveControllerHost,
    ring: () => PartitionStore | null | undefined,
    read: LiveFunction<Value>,
    dependencies: () => readonly unknown[] = () => [],
    options: LiveBindingOptions = {},
  ) {
    this.#host = host;
    this.#read = read;
    this.#options = options;
    this.#inputs = () => [ring(), ...dependencies()];
    host.addController(this);
  }

  /** The result and its loading state. */
  get state(): LiveState<Value> {
    return this.#live?.state ?? Live.LOADING;
  }

  /** Shorthand for `state.value`. */
  get value(): Value | undefined {
    return this.state.value;
  }

  hostConnected(): void {
    this.#isConnected = true;
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    const inputs = this.#inputs();
    const known = this.#known;
    if (inputs.length !== known.length || inputs.some((one, at) => !Object.is(one, known[at]))) {
      this.#unlisten();
      this.#known = inputs;
      const former = this.#options.keepValue ? this.#live : null;
      this.#live = inputs[0]
        ? live(inputs[0], this.#read, { ...this.#options, former })
        : undefined;
    }
    // Lit also updates a disconnected element. A subscription that began then would never end.
    if (this.#isConnected) this.#stop ??= this.#live?.listen(() => this.#host.requestUpdate());
  }

  hostDisconnected(): void {
    this.#isConnected = false;
    this.#unlisten();
  }

  #unlisten(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}
