import * as v from 'valibot';
import { TabringError, type PeerId, type Value } from '../../../index.ts';
import type { Space } from '../../objects/index.ts';
import type { Kit } from '../kit.ts';
import { quantitySchema } from '../schemas.ts';
import { measureLag } from './lag.ts';

const HANDLER = 'tabring/management/tab/1';
const PING_MS_MAX = 2_000;

/** The most peers to which a probed tab measures its round trip. */
export const PROBED_PEERS_MAX = 5;

const QUESTION = v.nullable(v.pipe(v.array(v.string()), v.maxLength(PROBED_PEERS_MAX)));

const FACTS = v.object({
  browser: v.string(),
  offer: v.record(v.string(), v.union([v.string(), v.number(), v.boolean()])),
  isOffering: v.boolean(),
  lagMs: quantitySchema,
  /** To the peers of the question, in their order; null for one that did not answer. */
  roundTripsMs: v.array(v.nullable(quantitySchema)),
});

export type TabFacts = v.InferOutput<typeof FACTS>;

/** Asks a tab how well it could host objects. */
export class TabProbe {
  readonly #kit: Kit;
  readonly #space: Space;

  constructor(kit: Kit, space: Space) {
    this.#kit = kit;
    this.#space = space;
    const remove = kit.ring.handle(HANDLER, question => {
      const peers = v.parse(QUESTION, question, { abortEarly: true }) as PeerId[] | null;
      return peers && this.#facts(peers);
    });
    kit.onClose(remove);
  }

  /** Null if the tab does not answer, or has no manager. */
  async ask(peer: PeerId, roundTripsTo: readonly PeerId[] = []): Promise<TabFacts | null> {
    if (peer === this.#kit.ring.id) return this.#facts(roundTripsTo);
    const timeoutMs = roundTripsTo.length > 0 ? 3 * PING_MS_MAX : PING_MS_MAX;
    const parsed = v.safeParse(FACTS, await this.#request(peer, roundTripsTo, timeoutMs), {
      abortEarly: true,
    });
    return parsed.success ? parsed.output : null;
  }

  async #facts(peers: readonly PeerId[]): Promise<TabFacts> {
    const [lagMs, roundTripsMs] = await Promise.all([
      peers.length > 0 ? measureLag(this.#kit) : 0,
      Promise.all(peers.map(peer => this.#roundTripMs(peer))),
    ]);
    const { offer, isOffering } = this.#space;
    return { browser: this.#kit.metrics().browser ?? '', offer, isOffering, lagMs, roundTripsMs };
  }

  /** Heartbeats do not measure a busy link. The first request may have to find the peer, so the faster of two counts. */
  async #roundTripMs(peer: PeerId): Promise<number | null> {
    const { id, environment } = this.#kit.ring;
    if (peer === id) return 0;
    let bestMs = Infinity;
    for (let i = 0; i < 2; i++) {
      const startMs = environment.now();
      if ((await this.#request(peer, null, PING_MS_MAX)) === undefined) return null;
      bestMs = Math.min(bestMs, environment.now() - startMs);
    }
    return bestMs;
  }

  /** Undefined if the request fails: such a tab is no candidate for now. */
  async #request(peer: PeerId, question: Value, timeoutMs: number): Promise<Value | undefined> {
    try {
      return await this.#kit.ring.request(peer, question, { handler: HANDLER, timeoutMs });
    } catch (error) {
      if (error instanceof TabringError) return undefined;
      throw error;
    }
  }
}
