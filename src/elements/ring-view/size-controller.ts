import type { ReactiveController, ReactiveElement } from 'lit';
import { Frame } from '../shared/frame.ts';
import { windowOf } from '../shared/window-of.ts';

/** Used until the browser has laid the host out. */
const WIDTH_PX_DEFAULT = 480;

/** Measures the width available for the drawing: that of the host's stage. */
export class SizeController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #frame: Frame;
  #observer: ResizeObserver | undefined;
  #part: Element | undefined;
  #widthPx = WIDTH_PX_DEFAULT;

  constructor(host: ReactiveElement) {
    this.#host = host;
    this.#frame = new Frame(host);
    host.addController(this);
  }

  get widthPx(): number {
    return this.#widthPx;
  }

  hostConnected(): void {
    this.#observe();
  }

  hostUpdated(): void {
    this.#observe();
  }

  hostDisconnected(): void {
    this.#observer?.disconnect();
    this.#observer = undefined;
    this.#part = undefined;
  }

  #observe(): void {
    // Test environments such as jsdom have no layout: the drawing keeps its size there.
    const { ResizeObserver } = windowOf(this.#host);
    if (!this.#host.isConnected || typeof ResizeObserver !== 'function') return;
    // Nothing is rendered yet when the host is first connected.
    const part = this.#host.shadowRoot?.querySelector('.stage');
    if (!part || part === this.#part) return;
    this.#observer?.disconnect();
    this.#part = part;
    this.#observer = new ResizeObserver(entries => this.#onResize(entries));
    this.#observer.observe(part);
  }

  #onResize(entries: readonly ResizeObserverEntry[]): void {
    const widthPx = Math.floor(entries.at(-1)?.contentRect.width ?? 0);
    if (widthPx === 0 || widthPx === this.#widthPx) return; // A hidden host keeps its last size.
    this.#widthPx = widthPx;
    // Deferred by a frame: otherwise the new height would be measured in the same round, which browsers report as a
    // loop.
    this.#frame.request();
  }
}
