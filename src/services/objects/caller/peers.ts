import { TabringError, type PeerId, type PeerState } from '../../../index.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { Tab } from '../tab.ts';

/** A new watch needs seconds to notice a dead peer, so watches outlive the requests that use them. */
const LINGER_MS = 30_000;

type Entry = {
  state: PeerState | null;
  isUsed: boolean;
  readonly listeners: Set<() => void>;
  readonly stops: (() => void)[];
};

/** What this tab believes about the hosts that it talks to. */
export class Peers {
  readonly #tab: Tab;
  readonly #entries = new Map<PeerId, Entry>();

  constructor(tab: Tab) {
    this.#tab = tab;
    onAbort(tab.signal, () => [...this.#entries.keys()].forEach(peer => this.#drop(peer)));
  }

  isLost(peer: PeerId): boolean {
    const state = this.#entries.get(peer)?.state;
    return state === 'suspected' || state === 'gone';
  }

  /** Calls back whenever the peer is suspected, gone or restarted. Returns an unsubscribe function. */
  watch(peer: PeerId, onLoss: () => void): () => void {
    if (peer === this.#tab.ring.id || this.#tab.signal.aborted) return () => undefined;
    const entry = this.#entries.get(peer) ?? this.#add(peer);
    entry.isUsed = true;
    entry.listeners.add(onLoss);
    return () => void entry.listeners.delete(onLoss);
  }

  #add(peer: PeerId): Entry {
    const { ring, environment } = this.#tab;
    const entry: Entry = { state: null, isUsed: true, listeners: new Set(), stops: [] };
    this.#entries.set(peer, entry);
    const linger = (): void => {
      if (!entry.isUsed && entry.listeners.size === 0) return this.#drop(peer);
      entry.isUsed = false;
      entry.stops[0] = environment.after(LINGER_MS, linger);
    };
    linger();
    try {
      const stop = ring.watchPeer(peer, ({ state }) => {
        entry.state = state;
        if (state !== 'alive') for (const listener of [...entry.listeners]) listener();
      });
      entry.stops.push(stop);
    } catch (error) {
      // A tab that watches too many peers notices a failure by the missing progress.
      if (!(error instanceof TabringError)) throw error;
    }
    return entry;
  }

  #drop(peer: PeerId): void {
    for (const stop of this.#entries.get(peer)?.stops ?? []) stop();
    this.#entries.delete(peer);
  }
}
