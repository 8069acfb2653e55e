import { decode } from '../../../src/core/kernel/codec.ts';
import { Peer } from '../../../src/core/peer/peer.ts';
import { lineageOf, nameOf } from '../../../src/core/replication/lineage/lineage-tag.ts';
import type {
  SimulatedPeer,
  Simulation,
  SimulationOptions,
} from '../../../src/simulation/index.ts';
import { olderCores } from '../../support/older-core.ts';
import type { Change } from './ledger.ts';

type CoreOf = NonNullable<SimulationOptions['coreOf']>;

/** The bytes of a store's items as text, and those of its cards and keys alone. */
type Retired = { readonly atMs: number; readonly all: string; readonly data: string };

/** Keeps the stores that peers retire, as a browser does. The tabs of the person with `label` run release 0.5.0. */
export class RetiredStores {
  readonly retired: Retired[] = [];
  readonly #label: string | null;
  /** When each was retired. A restore discards data on purpose, so those stores do not count. */
  readonly #toRetire = new Map<SimulatedPeer, number | 'restored'>();
  /** By lineage, when a peer of today's release last ran in it. */
  readonly #lastLaterMs = new Map<string, number>();
  /** The lineages of which tabs of release 0.5.0 owned all replicas when they merged. */
  readonly #mergedByOlder = new Set<string>();

  constructor(label: string | null) {
    this.#label = label;
  }

  readonly coreOf: CoreOf = (host, environment) => {
    if (this.#label !== null && host.profile.label === this.#label) {
      return olderCores('56a692f7', () => true)(host, environment);
    }
    const atMs = this.#toRetire.get(host);
    if (atMs === undefined) return new Peer({ ...environment, canSetAside: true });
    this.#toRetire.delete(host);
    const { records, incarnation } = environment;
    const values = records.flatMap(({ value }) => bytesIn(value));
    const isData = (bytes: Uint8Array): boolean => {
      const value = decode(bytes)?.value;
      return typeof value === 'string' || Object.hasOwn(Object(value) as object, 'shelf');
    };
    if (atMs !== 'restored') {
      this.retired.push({ atMs, all: textOf(values), data: textOf(values.filter(isData)) });
    }
    const deletions = records.map(({ table, key }) => ({ table, key, value: undefined }));
    host.store.commit(deletions, incarnation);
    return new Peer({ ...environment, records: [], canSetAside: true });
  };

  watch(sim: Simulation): void {
    sim.onEvent.push((host, event) => {
      if (event.type === 'lineage.over' && event.isSetAside) {
        this.#toRetire.set(host, event.retired ? 'restored' : sim.nowMs);
      }
      const terms = host.peer?.ring.state.terms;
      if (terms && event.type === 'lineage.over' && this.#ownsAlone(host)) {
        this.#mergedByOlder.add(nameOf(lineageOf(terms)));
      }
      if (!terms || host.profile.label === this.#label || !host.peer?.keeper?.items.size) return;
      this.#lastLaterMs.set(nameOf(lineageOf(terms)), sim.nowMs);
    });
  }

  /** Whether a retired store has the change's value, or has been without the value that it deleted. */
  isRetired({ token, seen, place }: Change): boolean {
    return this.retired.some(({ atMs, all, data }) =>
      token === null
        ? atMs > place.atMs && [...seen].every(one => one === null || !data.includes(one))
        : all.includes(token),
    );
  }

  /**
   * Whether no tab of today's release could keep the change. Either none has ever had it, or it is a deletion, and they
   * had handed all replicas to an older tab. That one forgets deletions before it merges.
   */
  wasUnseen({ token, place: { who, lineage, atMs } }: Change): boolean {
    if (token === null && this.#mergedByOlder.has(lineage)) return true;
    return who === this.#label && (this.#lastLaterMs.get(lineage) ?? 0) < atMs;
  }

  #ownsAlone({ id, peer, profile }: SimulatedPeer): boolean {
    const slots = [...(peer?.keeper?.parts.slots.all() ?? [])];
    const isOwn = slots.every(({ view }) => view?.owners.every(owner => owner === id));
    return profile.label === this.#label && slots.length > 0 && isOwn;
  }
}

function bytesIn(value: unknown): Uint8Array[] {
  if (value instanceof Uint8Array) return [value];
  return typeof value === 'object' && value ? Object.values(value).flatMap(bytesIn) : [];
}

function textOf(values: readonly Uint8Array[]): string {
  return values.map(bytes => new TextDecoder('latin1').decode(bytes)).join();
}
