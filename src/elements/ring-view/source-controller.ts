import type { ReactiveController, ReactiveElement } from 'lit';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import { isOverview, type RingSource } from '../ring-overview/ring-source.ts';
import { Frame } from '../shared/frame.ts';

/** Keeps the snapshot of a source other than a `Tabring` up to date: takes at most one per animation frame. */
export class SourceController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #frame: Frame;
  #isConnected = false;
  #source: RingSource | undefined;
  #stop: (() => void) | undefined;
  #snapshot: RingSnapshot | undefined;
  #isOverview = false;

  constructor(host: ReactiveElement) {
    this.#host = host;
    this.#frame = new Frame(host, () => this.#take());
    host.addController(this);
  }

  get source(): RingSource | undefined {
    return this.#source;
  }

  set source(source: RingSource | undefined) {
    this.#source = source;
    this.#snapshot = undefined;
    this.#isOverview = false;
    this.#follow();
  }

  /** The snapshot, if the source shows the view of one peer. */
  get snapshot(): RingSnapshot | undefined {
    return this.#snapshot;
  }

  /** Whether the source shows a whole ring, which another element draws. */
  get isOverview(): boolean {
    return this.#isOverview;
  }

  hostConnected(): void {
    this.#isConnected = true;
    this.#follow();
  }

  hostDisconnected(): void {
    this.#isConnected = false;
    this.#follow();
  }

  #follow(): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#frame.cancel();
    if (!this.#isConnected || this.#source === undefined) return;
    this.#take();
    // The element that draws overviews listens itself.
    if (!this.#isOverview) this.#stop = this.#source.on('ringchange', () => this.#frame.request());
  }

  #take(): void {
    const snapshot = this.#source?.snapshot();
    this.#isOverview = snapshot !== undefined && isOverview(snapshot);
    this.#snapshot = snapshot && !isOverview(snapshot) ? snapshot : undefined;
    this.#host.requestUpdate();
  }
}
