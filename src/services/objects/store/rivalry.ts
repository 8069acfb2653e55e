import type { PeerId } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { byName, keyOf } from '../refs.ts';
import type { Head } from '../rows.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';

/** Longer than the pause between two attempts of a transaction. */
const MEMORY_MS = 2_000;
const REQUEST_TIMEOUT_MS = 1_000;

type Sighting = { readonly atMs: number; readonly turn: number; readonly busyHost: PeerId | null };

/**
 * A busy host commits without reading, so a transaction that must read the head first would lose
 * every race. A tab that sees turns between two of its reads asks the host to pause before the next.
 */
export class Rivalry {
  readonly #tab: Pick<Tab, 'environment' | 'send'>;
  readonly #sightings = new Recent<string, Sighting>(1_000);

  constructor(tab: Pick<Tab, 'environment' | 'send'>) {
    this.#tab = tab;
  }

  async beforeRead(ref: Ref): Promise<void> {
    const host = this.#recent(ref)?.busyHost;
    const { environment, send } = this.#tab;
    if (!host) return;
    const late = new AbortController();
    const cancel = environment.after(REQUEST_TIMEOUT_MS, () => late.abort());
    await send(host, { kind: 'pause', ...byName(ref) }, late.signal).finally(cancel);
  }

  afterRead(ref: Ref, head: Head | null): void {
    if (!head) return;
    const last = this.#recent(ref);
    const busyHost = last && last.turn !== head.turn ? head.holder : null;
    this.#sightings.set(keyOf(ref), {
      atMs: this.#tab.environment.now(),
      turn: head.turn,
      busyHost,
    });
  }

  #recent(ref: Ref): Sighting | undefined {
    const last = this.#sightings.use(keyOf(ref));
    return last && this.#tab.environment.now() - last.atMs < MEMORY_MS ? last : undefined;
  }
}
