import type { ReactiveController, ReactiveControllerHost } from 'lit';
import type { Client } from '../client/index.ts';

type Host = ReactiveControllerHost & HTMLElement & { readonly client: Client | undefined };

/** Renders its host again when the client's status or user changes, and runs the calls of its buttons. */
export class ClientController implements ReactiveController {
  /** Whether a button's call is in progress. */
  isBusy = false;
  /** Why the last call has failed; null if it has not. */
  failure: unknown = null;

  readonly #host: Host;
  readonly #onChange: () => void;
  #followed: Client | undefined;
  #stops: (() => void)[] = [];

  /** `onChange` is also called when the host gets another client, or is removed from the page. */
  constructor(host: Host, onChange: () => void = () => {}) {
    this.#host = host;
    this.#onChange = onChange;
    host.addController(this);
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    this.#follow(this.#host.isConnected ? this.#host.client : undefined);
  }

  hostDisconnected(): void {
    this.#follow(undefined);
  }

  /** Runs one call at a time, so that a double click creates one invitation. */
  async run(work: () => Promise<unknown>): Promise<void> {
    if (this.isBusy) return;
    this.isBusy = true;
    this.failure = null;
    this.#host.requestUpdate();
    try {
      await work();
    } catch (error) {
      this.failure = error;
    }
    this.isBusy = false;
    this.#host.requestUpdate();
  }

  #follow(client: Client | undefined): void {
    if (client === this.#followed) return;
    for (const stop of this.#stops) stop();
    this.#followed = client;
    this.failure = null;
    const update = (): void => {
      this.#onChange();
      this.#host.requestUpdate();
    };
    this.#stops = client
      ? [client.on('statuschange', update), client.on('userchange', update)]
      : [];
    this.#onChange();
  }
}
