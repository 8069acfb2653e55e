import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaRouted } from '../replica-message.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { slotsOf, toRuns } from '../views/slot-runs.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import { BLOCK_SLOTS, type ViewFinder } from '../views/view-finder.ts';
import type { View } from '../views/view.ts';

/** Views that a roll call finds may name further owners, which are asked in another round. */
const ROUND_COUNT_MAX = 4;

/** The result of a roll call. */
export type Attendance = {
  readonly answered: Set<PeerId>;
  readonly silent: Set<PeerId>;
  /** By slot, the cells whose owners have reported their data, with the epoch of the report. */
  readonly holding: Map<number, { readonly epoch: number; readonly replicas: Set<number> }>;
};

/** Where a roll call searches for newer views, besides the owners. */
export type Search = {
  /** The slots that are looked up over the ring. Default: all of them. */
  readonly looked?: readonly number[];
  /** The other peers that are asked. Default: all successors. */
  readonly neighbours?: readonly PeerId[];
};

/** Finds the latest reachable views of some slots, and which of their owners answer. It changes no view. */
export class RollCall {
  readonly #parts: ReplicaParts;
  readonly #finder: ViewFinder;

  constructor(parts: ReplicaParts, finder: ViewFinder) {
    this.#parts = parts;
    this.#finder = finder;
  }

  /** The owners of a slot in its view and in the one before, which may still have the data. */
  ownersOf(slot: number): PeerId[] {
    const known = this.#parts.slots.get(slot);
    return known ? [...known.view.owners, ...(known.before?.owners ?? [])] : [];
  }

  start(
    slots: readonly number[],
    out: ReplicaOut,
    onDone: (found: Attendance) => void,
    { looked = slots, neighbours }: Search = {},
  ): void {
    const { ring, config } = this.#parts;
    const found: Attendance = { answered: new Set(), silent: new Set(), holding: new Map() };
    const next = (round: number, others: readonly PeerId[], steps: Step[]): void => {
      const peers = new Set([...others, ...slots.flatMap(slot => this.ownersOf(slot))]);
      for (const peer of [ring.self.peer, ...found.answered, ...found.silent]) peers.delete(peer);
      for (const peer of peers) steps.push(go => this.#ask(peer, slots, found, out, go));
      if (steps.length > 0 && round < ROUND_COUNT_MAX) {
        return all(steps, () => next(round + 1, [], []));
      }
      for (const slot of slots) {
        const known = this.#parts.slots.get(slot);
        if (known) note(found, slot, known.view, holdingReplicas(known));
      }
      onDone(found);
    };
    // All known owners may be gone: the neighbours, and the peers responsible for the cells, may know newer views.
    const blocks = new Map(looked.map(slot => [Math.floor(slot / BLOCK_SLOTS), slot]));
    const untilMs = out.now + config.requestTimeoutMs;
    const finds = [...blocks.values()].map((slot): Step => {
      return go => this.#finder.find(slot, this.#parts.slots.view(slot), untilMs, out, go);
    });
    const successors = ring.successors.map(({ peer }) => peer);
    next(0, neighbours ?? successors, ring.sizeEstimate > successors.length + 1 ? finds : []);
  }

  #ask(peer: PeerId, asked: readonly number[], found: Attendance, out: ReplicaOut, go: Go): void {
    const { post, config } = this.#parts;
    const message = { type: 'view.ask', slots: toRuns(asked), wantsBefore: true } as const;
    post.askByName(peer, message, config.requestTimeoutMs, answer => {
      (answer ? found.answered : found.silent).add(peer);
      this.#onViews(answer, found, out);
      go();
    });
  }

  #onViews(answer: ReplicaRouted | null, found: Attendance, out: ReplicaOut): void {
    if (answer?.type !== 'view.askOk') return;
    const { slots, placement } = this.#parts;
    let isAnyNew = false;
    for (const { slots: runs, view, holding, before } of answer.groups) {
      if (view.owners.length !== placement.degree) continue;
      const isBefore =
        before?.epoch === view.epoch - 1 && before.owners.length === placement.degree;
      for (const slot of slotsOf(runs)) {
        if (slot >= placement.slotCount) break;
        if (slots.adopt(slot, view, isBefore ? before : null)) isAnyNew = true;
        note(found, slot, view, holding);
      }
    }
    slots.flush(out);
    if (isAnyNew) this.#parts.wake(out);
  }
}

type Go = () => void;
type Step = (go: Go) => void;

/** Runs the steps at the same time, and calls back when all have ended. */
export function all(steps: readonly Step[], onDone: Go): void {
  let openCount = steps.length + 1;
  const close = (): void => {
    openCount -= 1;
    if (openCount === 0) onDone();
  };
  for (const step of steps) step(close);
  close();
}

function note({ holding }: Attendance, slot: number, { epoch }: View, replicas: number[]): void {
  const known = holding.get(slot);
  if (!known || known.epoch < epoch) holding.set(slot, { epoch, replicas: new Set(replicas) });
  else if (known.epoch === epoch) for (const replica of replicas) known.replicas.add(replica);
}
