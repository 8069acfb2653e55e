import type { LitElement } from 'lit';
import type { Tabring } from '../../api/tabring.ts';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import { Frame } from '../shared/frame.ts';
import { RingController } from '../shared/ring-controller.ts';

export interface SnapshotControllerOptions {
  readonly onRing: (ring: Tabring | undefined) => void;
  /** Called with every new snapshot, before the host is updated. */
  readonly onSnapshot: (snapshot: RingSnapshot) => void;
}

/** Keeps the snapshot of the host's ring up to date: takes at most one per animation frame. */
export class SnapshotController extends RingController {
  readonly #host: LitElement;
  readonly #options: SnapshotControllerOptions;
  readonly #frame: Frame;
  #snapshot: RingSnapshot | undefined;

  constructor(host: LitElement, options: SnapshotControllerOptions) {
    super(host, {
      listeners: { ringchange: () => this.refresh(), statuschange: () => this.refresh() },
      onRing: ring => {
        this.#snapshot = undefined;
        options.onRing(ring);
        if (ring) this.#take();
      },
    });
    this.#host = host;
    this.#options = options;
    this.#frame = new Frame(host, () => this.#take());
  }

  /** The ring's snapshot of the last frame; undefined without a ring. */
  get snapshot(): RingSnapshot | undefined {
    return this.#snapshot;
  }

  /** Requests a new snapshot, because round trips and counters change without an event. */
  refresh(): void {
    if (this.ring) this.#frame.request();
  }

  override hostConnected(): void {
    super.hostConnected();
    this.refresh(); // Events were missed while the host was out of the document.
  }

  #take(): void {
    const { ring } = this;
    if (ring === undefined) return;
    this.#snapshot = ring.snapshot();
    this.#options.onSnapshot(this.#snapshot);
    this.#host.requestUpdate();
  }
}
