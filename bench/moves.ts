import { encodeMessage } from '../src/core/peer/protocol.ts';
import { itemBytes } from '../src/core/replication/content/item-bytes.ts';
import { ringFaults } from '../scripts/lab/simulation/checks.ts';
import { cellFaults } from '../scripts/lab/simulation/replica-checks.ts';
import { Simulation, type SimulatedPeer } from '../src/simulation/world/simulation.ts';
import { heapBytes } from './heap.ts';
import type { Progress } from './grow.ts';

/** What a join, a leave or a crash costs the replicas. */
export type Move = {
  /** Messages of views and replicas, each hop of a routed one counted, and their bytes. */
  readonly messages: number;
  readonly bytes: number;
  /** Bytes of items that came to a peer that had none of their slot: these have to move. */
  readonly dueBytes: number;
  /** Cells that changed hands. */
  readonly cells: number;
  /** From the event until every cell is active where it belongs, milliseconds; LAN delays. */
  readonly ms: number;
};

export const MOVES = ['join', 'leave', 'crash'] as const;

export type MovesRow = {
  readonly nodes: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** The means of some of each. */
  readonly moves: Readonly<Record<(typeof MOVES)[number], Move>>;
};

const SLOT_COUNT = 1_024;
const PATIENCE_MS = 60_000;

/** Each happens so often, to another peer, and the ring is calm between. */
const REPEATS = 3;

/** No comparisons in the background while something is measured. */
const QUIET = { repairMs: 10_000_000 };

type Options = {
  readonly nodes: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly onProgress: Progress;
};

/** Throws when the ring does not settle. */
export function measureMoves({ nodes, keys, valueBytes, onProgress }: Options): MovesRow {
  const ways = {
    join: (sim: Simulation) => void sim.addPeer(),
    leave: (sim: Simulation) => sim.leave(sim.random.pick(sim.members)),
    crash: (sim: Simulation) => sim.crash(sim.random.pick(sim.members)),
  };
  const measure = (kind: (typeof MOVES)[number]): Move => {
    // Each in a ring of its own: where somebody has left, peers hold more than others.
    const moves = Array.from({ length: REPEATS }, (_, i) => {
      const sim = grown({ nodes, keys, valueBytes, seed: nodes + i });
      return new Meter(sim).measure(() => ways[kind](sim));
    });
    onProgress(`${nodes} peers: ${kind} is measured`);
    return meanOf(moves);
  };
  const moves = { join: measure('join'), leave: measure('leave'), crash: measure('crash') };
  return { nodes, keys, valueBytes, moves };
}

function grown(options: Omit<Options, 'onProgress'> & { readonly seed: number }): Simulation {
  const { nodes, keys, valueBytes, seed } = options;
  const config = { replicas: QUIET };
  const sim = new Simulation({ seed, degree: 4, slotCount: SLOT_COUNT, hasCodec: false, config });
  sim.addPeer();
  sim.run(500);
  for (let i = 1; i < nodes; i++) {
    sim.addPeer();
    sim.run(500);
  }
  settle(sim);
  let openCount = keys;
  for (let i = 0; i < keys; i++) {
    const host = sim.random.pick(sim.members);
    const value = new Uint8Array(valueBytes).fill(i % 251);
    sim.call(host, { type: 'put', key: `key-${i}`, value }, result => {
      if (result.type === 'written') openCount -= 1;
    });
    if (i % 50 === 49) sim.run(50);
  }
  if (!sim.runUntil(() => openCount === 0, PATIENCE_MS)) throw new Error('not all was written');
  return sim;
}

/** Bytes of heap that 1,000 items of `valueBytes` take at a peer that holds them. */
export function measureItemHeap(valueBytes: number): number {
  const count = 20_000;
  const sim = new Simulation({ seed: 1, hasCodec: false, config: { replicas: QUIET } });
  const host = sim.addPeer();
  sim.run(500);
  const before = heapBytes();
  for (let i = 0; i < count; i++) {
    sim.await(host, { type: 'put', key: `key-${i}`, value: new Uint8Array(valueBytes) });
  }
  const items = host.peer?.keeper?.items.size ?? 0;
  if (items !== count) throw new Error(`only ${items} of ${count} items are there`);
  return ((heapBytes() - before) / count) * 1_000;
}

class Meter {
  readonly #sim: Simulation;
  #messages = 0;
  #bytes = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.onSend.push((_, message) => {
      if (message.type !== 'route.forward' && message.type !== 'route.answer') return;
      if (!/^(view|replica)\./.test(message.payload.type)) return;
      this.#messages += 1;
      this.#bytes += encodeMessage(message).length;
    });
  }

  measure(act: () => void): Move {
    const sim = this.#sim;
    const before = holdings(sim);
    const views = ownersOf(sim);
    this.#messages = 0;
    this.#bytes = 0;
    const beganMs = sim.nowMs;
    const memberCount = sim.memberCount;
    act();
    if (!sim.runUntil(() => sim.liveCount !== memberCount, PATIENCE_MS)) {
      throw new Error('nobody came or went');
    }
    settle(sim);
    const ms = sim.nowMs - beganMs;
    let dueBytes = 0;
    for (const [host, slots] of holdings(sim)) {
      for (const [slot, bytes] of slots) if (!before.get(host)?.has(slot)) dueBytes += bytes;
    }
    let cells = 0;
    for (const [cell, owner] of ownersOf(sim)) if (views.get(cell) !== owner) cells += 1;
    return { messages: this.#messages, bytes: this.#bytes, dueBytes, cells, ms };
  }
}

/** The slots that each peer owns a cell of, and the bytes of their items. */
function holdings(sim: Simulation): Map<SimulatedPeer, Map<number, number>> {
  const holdings = new Map<SimulatedPeer, Map<number, number>>();
  for (const host of sim.members) {
    const keeper = host.peer?.keeper;
    const slots = new Map<number, number>();
    for (const { slot, cells } of keeper?.slots() ?? []) {
      if (cells.size === 0) continue;
      let bytes = 0;
      for (const item of keeper?.items.in(slot) ?? []) bytes += itemBytes(item);
      slots.set(slot, bytes);
    }
    holdings.set(host, slots);
  }
  return holdings;
}

function ownersOf(sim: Simulation): Map<string, string> {
  const owners = new Map<string, string>();
  for (const host of sim.members) {
    for (const { slot, cells } of host.peer?.keeper?.slots() ?? []) {
      for (const replica of cells.keys()) owners.set(`${slot} ${replica}`, host.id);
    }
  }
  return owners;
}

function settle(sim: Simulation): void {
  const isSettled = () => ringFaults(sim).length === 0 && cellFaults(sim).length === 0;
  const untilMs = sim.nowMs + PATIENCE_MS;
  while (!isSettled()) {
    if (sim.nowMs > untilMs) {
      throw new Error(`not settled: ${[...ringFaults(sim), ...cellFaults(sim)].join('; ')}`);
    }
    sim.run(10);
  }
}

function meanOf(moves: readonly Move[]): Move {
  const mean = (of: (move: Move) => number) =>
    moves.reduce((sum, move) => sum + of(move), 0) / moves.length;
  return {
    messages: mean(move => move.messages),
    bytes: mean(move => move.bytes),
    dueBytes: mean(move => move.dueBytes),
    cells: mean(move => move.cells),
    ms: mean(move => move.ms),
  };
}
