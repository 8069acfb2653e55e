import type { ReactiveController, ReactiveElement } from 'lit';
import type { Tabring } from '../../api/tabring.ts';
import { logoutOf, onLogout } from '../../kit/logout.ts';

/** Updates its host when `Tabring.forget` ends the ring of the service that the host shows. */
export class LogoutController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #ring: () => Tabring | undefined;
  #stop = (): void => {};

  constructor(host: ReactiveElement, ring: () => Tabring | undefined) {
    this.#host = host;
    this.#ring = ring;
    host.addController(this);
  }

  get isForgotten(): boolean {
    return logoutOf(this.#ring()) !== null;
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    this.#stop();
    if (!this.#host.isConnected || this.isForgotten) return;

    this.#stop = onLogout(this.#ring(), () => this.#host.requestUpdate());
  }

  hostDisconnected(): void {
    this.#stop();
  }
}
