import { VaultRuns } from '../../../src/core/replication/content/vault-runs.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { ItemTable } from '../../../src/core/replication/content/item-table.ts';
import { LargeValues } from '../../../src/core/replication/content/large-values.ts';
import { Backoff } from '../../../src/core/replication/backoff.ts';
import { Fences } from '../../../src/core/replication/snapshot/fences.ts';
import { Confirmations } from '../../../src/core/replication/views/confirmations.ts';
import { LastWords } from '../../../src/core/replication/views/last-words.ts';
import { LockTable } from '../../../src/core/replication/locks/lock-table.ts';
import { OwnerPost } from '../../../src/core/replication/views/owner-post.ts';
import { Placement } from '../../../src/core/replication/views/placement.ts';
import { Quorums } from '../../../src/core/replication/content/quorum.ts';
import {
  REPLICA_CONFIG,
  type ReplicaOut,
  type ReplicaRouter,
} from '../../../src/core/replication/replica-contract.ts';
import type {
  ReplicaRequest,
  ReplicaRouted,
} from '../../../src/core/replication/replica-message.ts';
import type { ReplicaParts } from '../../../src/core/replication/replica-parts.ts';
import { SlotTable } from '../../../src/core/replication/views/slot-table.ts';
import { ViewFinder } from '../../../src/core/replication/views/view-finder.ts';
import { RingState } from '../../../src/core/ring/ring-state.ts';
import { toId } from '../../../src/core/kernel/identifier.ts';
import type {
  Cast,
  ExploredNode,
  NodeEffects,
  NodeInput,
  NodeState,
  Troupe,
} from './view-explorer-contract.ts';
import type { MessageTable } from './view-explorer-messages.ts';
import { newOut } from './view-explorer-parts.ts';

/** Longer than the pause before an owner is asked again, and shorter than any timeout. */
const RETRY_MS = 100;

/**
 * A peer that stores one item at a majority of the cells of the slot, with the real `Quorums`. It begins in the first
 * view, and starts again in every newer one that it learns of. It owns no cells and does not crash.
 */
export class ExploredWriter implements ExploredNode {
  readonly #cast: Cast;
  readonly #troupe: Troupe;
  readonly #messages: MessageTable;
  readonly #slots: SlotTable;
  readonly #quorums: Quorums;
  readonly #out: ReplicaOut;
  readonly #waiting = new Map<number, (answer: ReplicaRouted | null) => void>();
  #effects: NodeEffects = { sent: [], dropped: [], writeCount: 0 };
  #nowMs = 0;
  #standing: 'waiting' | 'writing' | 'done' = 'waiting';
  /** Valid answers in the known epoch. */
  #answers: string[] = [];
  /** Peers that must be asked again. */
  #refusals: number[] = [];

  constructor(cast: Cast, troupe: Troupe, messages: MessageTable) {
    this.#cast = cast;
    this.#troupe = troupe;
    this.#messages = messages;
    const { view } = troupe;
    const placement = new Placement({ degree: view.owners.length, slotCount: 1 });
    this.#slots = new SlotTable(cast.peer, [], { slots: new Set(), isAll: false });
    this.#slots.adopt(0, view, null);
    const router: ReplicaRouter = {
      request: (_key, payload, { only }, onAnswer) => this.#ask(only ?? null, payload, onAnswer),
      send: () => undefined,
      answer: () => undefined,
    };
    const whereabouts = { isSuspected: () => false, isGone: () => false, locate: () => undefined };
    const ring = new RingState({ peer: cast.peer, incarnation: 1, position: toId(0) });
    const slots = this.#slots;
    const parts: ReplicaParts = {
      vaultRuns: new VaultRuns(),
      ring,
      placement,
      lastWords: new LastWords({ ring, slots, placement }, null, () => undefined),
      confirmations: new Confirmations(() => parts),
      fences: new Fences(() => parts),
      backoff: new Backoff({ ring, slots, router }, () => undefined),
      items: new ItemTable(placement),
      values: new LargeValues(),
      holder: () => null,
      slots,
      locks: new LockTable(placement),
      router,
      post: new OwnerPost(router, placement, whereabouts),
      config: REPLICA_CONFIG,
      apply: () => undefined,
      confirm: () => undefined,
      together: () => undefined,
      drop: () => undefined,
      empty: () => undefined,
      wake: () => undefined,
      whenKept: () => undefined,
      need: () => undefined,
      doubt: () => undefined,
      knownEnds: () => null,
      copy: () => undefined,
      copyFrozen: () => undefined,
    };
    this.#out = newOut(() => this.#nowMs, {
      setTimer: () => undefined,
      clearTimer: () => undefined,
      persist: () => {
        throw new Error('a writer that owns nothing has nothing to keep');
      },
    });
    this.#slots.flush(this.#out);
    this.#quorums = new Quorums(parts, new ViewFinder(parts));
  }

  step(input: NodeInput): NodeEffects {
    this.#effects = { sent: [], dropped: [], writeCount: 0 };
    const was = this.#slots.view(0)?.epoch;
    if (input.type === 'deliver') this.#onAnswer(input.message);
    else if (input.type === 'write') this.#write();
    else if (input.type === 'retry') this.#retry();
    else throw new TypeError(`a writer knows no ${input.type}`);
    if (this.#slots.view(0)?.epoch !== was || this.#standing === 'done') {
      // Answers from an older view no longer count.
      this.#answers = [];
      this.#refusals = [];
      const sent = new Set(this.#effects.sent);
      for (const id of this.#waiting.keys()) if (!sent.has(id)) this.#drop(id);
    }
    return this.#effects;
  }

  key(): string {
    return JSON.stringify([
      this.#standing,
      this.#slots.view(0),
      [...this.#waiting.keys()].sort((a, b) => a - b),
      [...this.#answers].sort(),
      [...this.#refusals].sort((a, b) => a - b),
    ]);
  }

  state(): NodeState {
    const isWriting = this.#standing === 'writing';
    const retry = isWriting && this.#refusals.length > 0;
    return {
      isStalled: false,
      may: { claim: false, late: false, retry, kept: false, goodbye: false },
      incarnation: 1,
      isGone: false,
      met: new Map(),
      waiting: new Set(this.#waiting.keys()),
      view: this.#slots.view(0),
      attempt: null,
      isRetaining: false,
      active: [],
      hasItem: false,
      durable: { epoch: 0, promised: null, accepted: null, hasItem: false },
      isDone: this.#standing === 'done',
      fault: null,
    };
  }

  boot(): null {
    return null;
  }

  #write(): void {
    this.#standing = 'writing';
    const { item } = this.#troupe;
    const neededCount = Math.floor(this.#troupe.view.owners.length / 2) + 1;
    this.#quorums.ask(
      {
        slot: 0,
        neededCount,
        deadlineMs: Number.MAX_SAFE_INTEGER,
        request: (view, replicas) => ({ type: 'replica.write', view, replicas, item }),
      },
      this.#out,
      answers => {
        if (answers.size >= neededCount) this.#standing = 'done';
      },
    );
  }

  #retry(): void {
    this.#refusals = [];
    this.#nowMs += RETRY_MS;
    this.#quorums.onTimer(this.#out);
  }

  #ask(
    owner: PeerId | null,
    payload: ReplicaRequest,
    onAnswer: (answer: ReplicaRouted | null) => void,
  ) {
    const to = this.#troupe.cast.findIndex(({ peer }) => peer === owner);
    if (to < 0) throw new Error('only owners are asked here, and by their names');
    const id = this.#messages.request({ from: this.#cast.index, to, incarnation: 1 }, payload);
    this.#waiting.set(id, onAnswer);
    this.#effects.sent.push(id);
  }

  #onAnswer(id: number): void {
    const message = this.#messages.get(id);
    if (message.kind !== 'answer') throw new Error('a writer is asked nothing');
    const onAnswer = this.#waiting.get(message.request);
    if (!onAnswer) return;
    this.#drop(message.request);
    const { from, payload } = message;
    if (payload.type === 'replica.no') this.#refusals.push(from);
    else this.#answers.push(`${from} ${JSON.stringify(payload)}`);
    onAnswer(payload);
  }

  #drop(id: number): void {
    this.#waiting.delete(id);
    this.#effects.dropped.push(id);
  }
}
