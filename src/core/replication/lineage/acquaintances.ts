import * as v from 'valibot';
import { remember, type PeerId } from '../../kernel/machine.ts';
import { parserOf, peerId, quantity } from '../../kernel/schema.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { PRESENT_MS_MAX, type MissingPeer } from './unknown-slots.ts';

/** The key of the record in the store's table `meta`. */
export const ACQUAINTANCES_KEY = 'acquaintances';

const COUNT_MAX = 128;

const record = v.object({
  peers: v.array(
    v.object({
      id: peerId,
      label: v.nullable(v.string()),
      sinceMs: v.nullable(quantity),
      arrivedMs: v.exactOptional(quantity),
      presentMs: v.exactOptional(quantity),
    }),
  ),
  partner: v.nullable(peerId),
});

export type AcquaintancesRecord = v.InferOutput<typeof record>;

type Entry = AcquaintancesRecord['peers'][number];

/** Times in milliseconds since the epoch. */
type Sighting = { readonly firstVisitMs: number; readonly heardMs: number };

export const parseAcquaintances = parserOf(record);

/** What a peer needs to tell its user about missing peers. It is stored, so that a tab can name them after a reload. */
export class Acquaintances {
  readonly #entries: Map<PeerId, Entry>;
  #partner: PeerId | null;
  #isDirty = false;

  constructor(found: AcquaintancesRecord | null) {
    this.#entries = new Map(found?.peers.map(entry => [entry.id, entry]));
    this.#partner = found?.partner ?? null;
  }

  /** The last known peer of the network into which this one merges. */
  get partner(): PeerId | null {
    return this.#partner;
  }

  set partner(peer: PeerId | null) {
    this.#isDirty ||= peer !== this.#partner;
    this.#partner = peer;
  }

  describe(id: PeerId, wallMs: number): MissingPeer {
    const { label = null, sinceMs = null, presentMs } = this.#entries.get(id) ?? {};
    return { id, label, sinceMs: sinceMs ?? wallMs, ...(presentMs !== undefined && { presentMs }) };
  }

  onPresent(id: PeerId, label: string | null): void {
    this.#set({ id, label, sinceMs: null });
  }

  /**
   * A present peer was heard at `heardMs`. Returns whether its time must be counted further. `firstVisitMs` is by the
   * peer's own clock, which may be ahead, so the first sight of it bounds that time.
   */
  onSeen(id: PeerId, { firstVisitMs, heardMs }: Sighting): boolean {
    const known = this.#entries.get(id) ?? { id, label: null, sinceMs: null };
    const arrivedMs = Math.max(0, Math.min(known.arrivedMs ?? heardMs, firstVisitMs));
    const longestMs = Math.max(known.presentMs ?? 0, Math.round(heardMs - arrivedMs));
    this.#set({ ...known, arrivedMs, presentMs: Math.min(longestMs, PRESENT_MS_MAX) });
    return longestMs < PRESENT_MS_MAX;
  }

  /** The peer is missing. What is known already stays, but another peer may have seen it for longer. */
  onMissing({ id, label, sinceMs, presentMs }: MissingPeer): void {
    const known = this.#entries.get(id);
    // A peer that has joined later knows no label, and learns the earlier time with it.
    const knownMs = known?.sinceMs ?? sinceMs;
    const firstMs = known?.label === null ? Math.min(knownMs, sinceMs) : knownMs;
    const isLonger = presentMs !== undefined && presentMs > (known?.presentMs ?? -1);
    this.#set({
      id,
      label: known?.label ?? label,
      sinceMs: firstMs,
      ...(isLonger && { presentMs }),
    });
  }

  flush(out: ReplicaOut): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const value = { peers: [...this.#entries.values()], partner: this.#partner };
    out.persist([{ table: 'meta', key: ACQUAINTANCES_KEY, value }], 'relaxed');
  }

  #set(change: Entry): void {
    const known = this.#entries.get(change.id);
    const { label = null, sinceMs = null, presentMs } = known ?? {};
    const entry = { ...known, ...change };
    if (label === entry.label && sinceMs === entry.sinceMs && presentMs === entry.presentMs) return;
    this.#isDirty = true;
    remember(this.#entries, entry.id, entry, COUNT_MAX);
  }
}
