import type { LitElement } from 'lit';
import type { ReplicaSnapshot } from '../../api/monitoring/snapshot.ts';
import type { Tabring } from '../../api/tabring.ts';
import { PollController } from '../shared/poll-controller.ts';

/** Interval of queries: replicas move when tabs join and leave, and change with writes. */
const PERIOD_MS = 2_000;

/** Tracks the replicas of one key. */
export class ReplicasController {
  readonly #host: LitElement;
  readonly #poll: PollController;
  #ring: Tabring | undefined;
  #key = '';
  #replicas: readonly ReplicaSnapshot[] = [];

  constructor(host: LitElement) {
    this.#host = host;
    this.#poll = new PollController(host, {
      work: signal => this.#ask(signal),
      delayMs: () => PERIOD_MS,
    });
  }

  /** The replicas in order of their index; empty without a key, or before the first answer. */
  get replicas(): readonly ReplicaSnapshot[] {
    return this.#replicas;
  }

  /** Sets the ring and the key. Replicas of another key are forgotten at once. */
  watch(ring: Tabring | undefined, key: string): void {
    if (ring === this.#ring && key === this.#key) return;
    this.#ring = ring;
    this.#key = key;
    this.#replicas = [];
    this.#poll.restart();
  }

  /** Queries again soon, because the ring has changed. */
  poke(): void {
    if (this.#key !== '') this.#poll.poke();
  }

  async #ask(signal: AbortSignal): Promise<void> {
    if (this.#ring === undefined || this.#key === '') return;
    try {
      const replicas = await this.#ring.replicas(this.#key, { signal });
      if (signal.aborted) return; // They belong to the former key.
      this.#replicas = replicas;
      this.#host.requestUpdate();
    } catch {
      // No answer, or an invalid key: the known replicas stay until the next round.
    }
  }
}
