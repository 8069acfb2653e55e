import type { PropertyValues } from 'lit';
import { property } from 'lit/decorators.js';
import { RingController } from '../../../elements/index.ts';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import type { Tabring } from '../../../index.ts';

const TICK_MS = 1_000;

/** The base of the stream elements: a ring, the name of a broadcast, and a tick for their figures. */
export abstract class StreamElement extends BaseElement {
  /** The name of the broadcast. */
  @property() name = 'live';

  protected readonly source = new RingController(this);
  #followed: { readonly ring: Tabring | undefined; readonly name: string } | undefined;
  #timer: ReturnType<typeof setInterval> | undefined;

  /** The ring to use; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.source.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.source.own = ring;
  }

  override connectedCallback(): void {
    super.connectedCallback();
    this.#timer = setInterval(() => {
      if (!this.ownerDocument.hidden) this.tick();
    }, TICK_MS);
    this.requestUpdate();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    clearInterval(this.#timer);
    // The update comes after a move within the page has ended, so a move interrupts nothing.
    this.requestUpdate();
  }

  protected override willUpdate(_changed: PropertyValues): void {
    const ring = this.isConnected ? this.ring : undefined;
    if (this.#followed?.name === this.name && this.#followed.ring === ring) return;
    this.#followed = { ring, name: this.name };
    this.follow(ring);
  }

  /** Called each second while the page is visible. */
  protected tick(): void {
    this.requestUpdate();
  }

  /** Called when the ring or the name has changed. A removed element has no ring. */
  protected abstract follow(ring: Tabring | undefined): void;
}
