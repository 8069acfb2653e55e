import type { ReactiveController, ReactiveControllerHost } from 'lit';
import type { Value } from '../../index.ts';
import { logoutOf } from '../../kit/logout.ts';
import type { Fault, ObjectView, Space } from './space-types.ts';
import type { AnyObject, Remote, StateOf, Target } from './types.ts';

/** The object that an `ObjectController` follows. While either part is missing, it follows none. */
export interface ObjectChoice<T> {
  readonly space: Space | null | undefined;
  readonly target: Target<T> | null | undefined;
}

/** Options of `ObjectController` and of `useObject`. */
export interface FollowOptions {
  /** Called with each value that the object emits. */
  readonly onEvent?: (event: Value) => void;
}

/** What a view knows about an object. */
export interface FollowedObject<T extends AnyObject> {
  /** The proxy; null while there is no space or no target. */
  readonly object: Remote<T> | null;
  /** The latest state; undefined before the first read. It is kept during a fault, but not after `Tabring.forget`. */
  readonly state: StateOf<T> | undefined;
  /** The latest state with its host, revision and version; undefined before the first read. */
  readonly view: ObjectView<StateOf<T>> | undefined;
  /** Whether the object can be called; undefined until that is known. */
  readonly fault: Fault | undefined;
}

/**
 * A Lit controller that updates its element with the state of an object while the element is connected:
 *
 * ```ts
 * #cart = new ObjectController(this, () => ({ space: this.space, target: refTo(Cart, this.owner) }));
 * ```
 *
 * The function is called at each update, so it may depend on the element's properties.
 */
export class ObjectController<T extends AnyObject>
  implements ReactiveController, FollowedObject<T>
{
  readonly #host: ReactiveControllerHost;
  readonly #choose: () => ObjectChoice<T>;
  readonly #options: FollowOptions;
  #object: Remote<T> | null = null;
  #view: ObjectView<StateOf<T>> | undefined;
  #fault: Fault | undefined;
  #isConnected = false;
  #stop: (() => void) | undefined;

  constructor(
    host: ReactiveControllerHost,
    choose: () => ObjectChoice<T>,
    options: FollowOptions = {},
  ) {
    this.#host = host;
    this.#choose = choose;
    this.#options = options;
    host.addController(this);
  }

  get object(): Remote<T> | null {
    return this.#object;
  }

  get state(): StateOf<T> | undefined {
    return this.#view?.state;
  }

  get view(): ObjectView<StateOf<T>> | undefined {
    return this.#view;
  }

  get fault(): Fault | undefined {
    return this.#fault;
  }

  hostConnected(): void {
    this.#isConnected = true;
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    const { space, target } = this.#choose();
    // The space reports a fault when its ring ends, which updates the host.
    const isForgotten = logoutOf(space?.ring) !== null;
    const object = space && target && !isForgotten ? space.get(target) : null;
    if (object !== this.#object) {
      this.#unwatch();
      this.#object = object;
      this.#view = undefined;
      this.#fault = undefined;
    }
    if (isForgotten) this.#fault = 'unreachable';
    // Lit also updates a disconnected element. A watch that began then would never end.
    if (!space || !object || !this.#isConnected) return;
    this.#stop ??= space.watch<T>(object, {
      change: view => {
        this.#view = view;
        this.#host.requestUpdate();
      },
      fault: fault => {
        this.#fault = fault;
        this.#host.requestUpdate();
      },
      event: event => this.#options.onEvent?.(event),
    });
  }

  hostDisconnected(): void {
    this.#isConnected = false;
    this.#unwatch();
  }

  #unwatch(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}
