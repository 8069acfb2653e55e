import type { PeerId } from '../../kernel/machine.ts';
import type { Roster } from '../../ring/roster.ts';
import { itemBytes } from '../content/item-bytes.ts';
import { all } from '../lineage/roll-call.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { Item, ReplicaRouted } from '../replica-message.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { isSameLineage, type Lineage } from '../views/view.ts';
import { stampOf } from './copy-store.ts';
import type { CopyTable } from './copy-table.ts';
import type { Floors, StandbyAskOk, StandbyRead, StandbyReadOk } from './standby-message.ts';

/** Timeout of a request for a page. A copy that is given up may be the only one, so it is generous. */
const PAGE_MS = 10_000;

/** How often a copy that changes while it is read is read again. */
const ATTEMPT_COUNT_MAX = 3;

/** The content of a standby copy. */
export type CopyContent = { readonly items: readonly Item[]; readonly floors: Floors };

export type Ages = Pick<StandbyAskOk, 'copyAgeMs' | 'replicaAgeMs'>;

type Ports = {
  readonly lineage: Lineage;
  readonly roster: Roster;
  ownAges(): Ages;
  ownTable(): CopyTable | null;
};

/** Finds the standby copies and the replicas that can be reached while slots are blocked, and reads a copy. */
export class ReachableCopies {
  readonly #parts: ReplicaParts;
  readonly #ports: Ports;
  /** The answers to the last survey. */
  #heard: { readonly peer: PeerId; readonly ages: Ages; readonly atMs: number }[] = [];

  constructor(parts: ReplicaParts, ports: Ports) {
    this.#parts = parts;
    this.#ports = ports;
  }

  /** The peers with a standby copy or with replicas of known age, youngest first. */
  ranked(of: keyof Ages, nowMs: number): { readonly peer: PeerId; readonly ageMs: number }[] {
    const own = { peer: this.#parts.ring.self.peer, ages: this.#ports.ownAges(), atMs: nowMs };
    return [own, ...this.#heard]
      .flatMap(({ peer, ages: { [of]: ageMs }, atMs }) =>
        ageMs === null ? [] : [{ peer, ageMs: ageMs + nowMs - atMs }],
      )
      .sort((a, b) => a.ageMs - b.ageMs);
  }

  forget(): void {
    this.#heard = [];
  }

  survey(out: ReplicaOut, onDone: () => void): void {
    const { post, config, ring } = this.#parts;
    const { roster, lineage } = this.#ports;
    const isCompact = roster.placement === 'compact';
    const cards = [...roster.elders, ...roster.candidates];
    const asked = cards.filter(({ traits }) => isCompact || traits.hasStandby);
    const refs = new Map(asked.map(({ ref }) => [ref.peer, ref]));
    refs.delete(ring.self.peer);
    const heard: { peer: PeerId; ages: Ages; atMs: number }[] = [];
    const steps = [...refs.values()].map(ref => (go: () => void) => {
      post.askAt(ref, { type: 'standby.ask' }, 2 * config.requestTimeoutMs, ages => {
        const isOurs = ages?.type === 'standby.askOk' && isSameLineage(ages.lineage, lineage);
        if (isOurs) heard.push({ peer: ref.peer, ages, atMs: out.now });
        go();
      });
    });
    all(steps, () => {
      this.#heard = heard;
      onDone();
    });
  }

  /** Calls back with one state of the peer's copy; with null if that cannot be read. */
  read(peer: PeerId, onRead: (content: CopyContent | null) => void, attempt = 1): void {
    const { ring, post } = this.#parts;
    if (peer === ring.self.peer) {
      const table = this.#ports.ownTable();
      const items = [...(table?.items.slots() ?? [])].flatMap(slot => table?.in(slot) ?? []);
      return onRead(table && { items, floors: [...table.floors] });
    }
    const pages: StandbyReadOk[] = [];
    const ask = (from: Omit<StandbyRead, 'type'>): void => {
      const onAnswer = (page: ReplicaRouted | null): void => {
        if (page?.type !== 'standby.readOk' || page.stamp === null) return onRead(null);
        if (page.stamp !== (pages[0] ?? page).stamp) {
          return attempt < ATTEMPT_COUNT_MAX ? this.read(peer, onRead, attempt + 1) : onRead(null);
        }
        pages.push(page);
        post.onPortion();
        const { next, floors } = page;
        if (!next) return onRead({ items: pages.flatMap(({ items }) => items), floors });
        const isLater = next.slot > from.slot || (next.slot === from.slot && next.from > from.from);
        if (isLater) ask(next);
        else onRead(null);
      };
      post.askByName(peer, { type: 'standby.read', ...from }, PAGE_MS, onAnswer, post.onPortion);
    };
    ask({ slot: 0, from: 0 });
  }

  /** A page of this peer's own copy. */
  page(read: StandbyRead): StandbyReadOk {
    const { placement, config } = this.#parts;
    const table = this.#ports.ownTable();
    const items: Item[] = [];
    const page = { type: 'standby.readOk', stamp: table && stampOf(table), items } as const;
    if (!table) return { ...page, floors: [], next: null };
    let bytes = 0;
    for (let slot = read.slot; slot < placement.slotCount; slot++) {
      const sorted = table.in(slot).sort((a, b) => (a.key < b.key ? -1 : 1));
      for (const [from, item] of sorted.entries()) {
        if (slot === read.slot && from < read.from) continue;
        if (bytes >= config.portionBytes) return { ...page, floors: [], next: { slot, from } };
        items.push(item);
        bytes += itemBytes(item);
      }
    }
    return { ...page, floors: [...table.floors], next: null };
  }
}
