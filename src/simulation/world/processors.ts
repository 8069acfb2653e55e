/** The cost of a page's work, in milliseconds of one core. Defaults are those of `PAGES`. */
export type ProcessorOptions = {
  /** Number of cores that all pages of one machine and its store share. */
  readonly coreCount?: number;
  /** Number of peers on each machine, in the order in which they were added; by default all are on one. */
  readonly peersPerMachine?: number;
  /** Cost of sending or receiving a frame, whatever its content. */
  readonly frameMs?: number;
  /** Additional cost of each message in a frame. */
  readonly messageMs?: number;
  /** Additional cost of each KiB of a frame. */
  readonly kibMs?: number;
  /** Cost of a timer, a call, or any other event of a page. */
  readonly stepMs?: number;
  /**
   * Cost of a write, whatever its content. The machine's store makes the writes of all its pages one after the other.
   */
  readonly writeMs?: number;
};

/**
 * Measured in Chromium on a machine with two cores: a small message costs the sender and the receiver
 * 0.3 to 0.6 ms together, nearly all of it for the frame that it travels in; a strict write of IndexedDB
 * takes 0.7 to 1.4 ms.
 */
export const PAGES: Required<ProcessorOptions> = {
  coreCount: 2,
  peersPerMachine: Infinity,
  frameMs: 0.2,
  messageMs: 0.04,
  kibMs: 0.01,
  stepMs: 0.05,
  writeMs: 1.2,
};

/** The result of a job: its cost, and the action at its end. */
export type JobEnd = { readonly costMs: number; readonly onEnd: () => void };

/** A job, called when it begins. Returns null when there is nothing left to do. */
export type Job = () => JobEnd | null;

/** A sequential process: a page, or the store of a machine. */
export type Process = { readonly machine: number; readonly jobs: Job[]; isWaiting: boolean };

type Machine = { freeCount: number; readonly waiting: Process[] };

/**
 * The processors of simulated machines. Each process runs its jobs one after the other, and a machine runs as many
 * processes at a time as it has cores. Waiting processes take turns, job by job.
 */
export class Processors {
  readonly costs: Required<ProcessorOptions>;
  readonly #after: (delayMs: number, happening: () => void) => void;
  readonly #machines = new Map<number, Machine>();
  readonly #stores = new Map<number, Process>();

  constructor(options: ProcessorOptions, after: (delayMs: number, happening: () => void) => void) {
    this.costs = { ...PAGES, ...options };
    this.#after = after;
  }

  /** The process of a page: `number` counts the peers from 1. */
  page(number: number): Process {
    const machine = Math.floor((number - 1) / this.costs.peersPerMachine);
    return { machine, jobs: [], isWaiting: false };
  }

  /** The store of a page's machine, which all its pages share. */
  storeOf({ machine }: Process): Process {
    const known = this.#stores.get(machine) ?? { machine, jobs: [], isWaiting: false };
    this.#stores.set(machine, known);
    return known;
  }

  submit(process: Process, job: Job): void {
    process.jobs.push(job);
    this.#queue(process);
  }

  #queue(process: Process): void {
    if (process.isWaiting || process.jobs.length === 0) return;
    process.isWaiting = true;
    const { coreCount } = this.costs;
    const machine = this.#machines.get(process.machine) ?? { freeCount: coreCount, waiting: [] };
    this.#machines.set(process.machine, machine);
    machine.waiting.push(process);
    // Deferred, so that the job does not run within the call that submits it.
    if (machine.freeCount > 0) this.#after(0, () => this.#work(machine));
  }

  #work(machine: Machine): void {
    while (machine.freeCount > 0) {
      const process = machine.waiting.shift();
      if (!process) return;
      const end = process.jobs.shift()?.() ?? null;
      if (!end) {
        process.isWaiting = false;
        this.#queue(process);
        continue;
      }
      machine.freeCount -= 1;
      this.#after(end.costMs, () => {
        machine.freeCount += 1;
        end.onEnd();
        process.isWaiting = false;
        this.#queue(process);
        this.#work(machine);
      });
    }
  }
}
