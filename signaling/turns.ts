import type { Holding } from './holdings.ts';

/** What a waiting task takes, beside its data. */
const WAITER_BYTES = 1_024;

type Limits = {
  /** The number of tasks that run at once. */
  readonly countMax: number;
  /** The number of those that one visitor may have. */
  readonly visitorCountMax: number;
};

/** Called with false if the connection has ended before its turn. */
type Waiter = (hasTurn: boolean) => void;

type Visitor = {
  readonly key: string | Holding;
  runningCount: number;
  /** The connection whose turn is next comes first. */
  readonly queues: Map<Holding, Waiter[]>;
};

/**
 * Bounds work that takes memory or files while it runs. Further tasks wait: visitors take turns, and so do the connections
 * of one visitor. The tasks of one connection begin in order, and those of a connection that has ended never begin.
 */
export class Turns {
  readonly #limits: Limits;
  /** Those with a running or waiting task. The visitor whose turn is next comes first. */
  readonly #visitors = new Map<Visitor['key'], Visitor>();
  /** The visitors at which each connection's tasks wait. */
  readonly #waitingAt = new WeakMap<Holding, Set<Visitor>>();
  #runningCount = 0;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /**
   * Runs the task in its turn. Resolves to null if the connection ends before that. Connections without a known address
   * count as one visitor if they name the same `group`, and their tasks begin in order only within a group.
   */
  async run<Result>(
    holding: Holding,
    task: () => Promise<Result>,
    group?: string,
  ): Promise<Result | null> {
    if (holding.isEnded) return null;
    const key = holding.address ?? group ?? holding;
    const visitor = this.#visitors.get(key) ?? { key, runningCount: 0, queues: new Map() };
    this.#visitors.set(key, visitor);

    // Even a free turn is awaited, so that no task overtakes one that has just got its turn.
    const hasTurn = await new Promise<boolean>(waiter => this.#enqueue(visitor, holding, waiter));
    if (!hasTurn) return null;

    try {
      return await task();
    } finally {
      this.#runningCount -= 1;
      visitor.runningCount -= 1;
      this.#forgetIfIdle(visitor);
      this.#beginNext();
    }
  }

  #enqueue(visitor: Visitor, holding: Holding, waiter: Waiter): void {
    const queue = visitor.queues.get(holding) ?? [];
    queue.push(waiter);
    visitor.queues.set(holding, queue);

    if (!this.#waitingAt.has(holding)) {
      this.#waitingAt.set(holding, new Set());
      holding.onEnd(() => this.#cancel(holding));
    }
    this.#waitingAt.get(holding)?.add(visitor);

    holding.hold(WAITER_BYTES);
    this.#beginNext();
  }

  /** At most one task can begin, because each call follows one new or one finished task. */
  #beginNext(): void {
    const { countMax, visitorCountMax } = this.#limits;
    if (this.#runningCount >= countMax) return;

    for (const visitor of this.#visitors.values()) {
      const [next] = visitor.queues;
      if (next && visitor.runningCount < visitorCountMax) return this.#begin(visitor, ...next);
    }
  }

  #begin(visitor: Visitor, holding: Holding, queue: Waiter[]): void {
    this.#runningCount += 1;
    visitor.runningCount += 1;
    holding.hold(-WAITER_BYTES);
    queue.shift()?.(true);

    // Both go to the end of their lines.
    this.#visitors.delete(visitor.key);
    this.#visitors.set(visitor.key, visitor);
    visitor.queues.delete(holding);
    if (queue.length > 0) visitor.queues.set(holding, queue);
    else this.#waitingAt.get(holding)?.delete(visitor);
  }

  #cancel(holding: Holding): void {
    for (const visitor of this.#waitingAt.get(holding) ?? []) {
      for (const waiter of visitor.queues.get(holding) ?? []) waiter(false);
      visitor.queues.delete(holding);
      this.#forgetIfIdle(visitor);
    }
  }

  #forgetIfIdle({ key, runningCount, queues }: Visitor): void {
    if (runningCount === 0 && queues.size === 0) this.#visitors.delete(key);
  }
}
