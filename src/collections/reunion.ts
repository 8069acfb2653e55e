import { codeOf, isBusy } from './errors.ts';
import { repairCollection } from './index-repair.ts';
import type { Layout } from './layout.ts';
import { observePart } from './observed-runs.ts';
import { KEY_END, KEY_START } from './sort-key.ts';
import type { TakeOver } from './take-over.ts';

/** Somewhat at random, so that not all tabs begin at the same time. */
const FIRST_PAUSE_MS = 1_000;
const PAUSE_MS_MAX = 60_000;

/** The ring names its latest reunion here. Each collection notes beside it the one that it was repaired after. */
const [REUNIONS, LATEST] = ['tabring/reunions', 'latest'];

/**
 * Has the rows taken over that have come from other networks. They arrive over some time, so it looks again after ever
 * longer pauses, until nothing has come for a minute; and whenever the collection is opened. Also has the indexes
 * repaired after a reunion with a network that continued this one.
 */
export class Reunion {
  readonly #layout: Layout;
  readonly #takeOver: TakeOver;
  #pauseMs = FIRST_PAUSE_MS;
  #cancel = (): void => {};
  #isWorking = false;
  #unfollow: (() => void) | undefined;
  /** Whether there may have been a reunion since the last check. */
  #isRepairDue = false;

  constructor(layout: Layout, takeOver: TakeOver) {
    this.#layout = layout;
    this.#takeOver = takeOver;
  }

  /** There may be something: the collection has been opened, or its schema has changed. */
  start(): void {
    const all = { run: REUNIONS, from: KEY_START, to: KEY_END };
    this.#unfollow ??= observePart(this.#layout.store, all, () => this.#wake());
    this.#wake();
  }

  #wake(): void {
    this.#isRepairDue = true;
    this.#pauseMs = FIRST_PAUSE_MS;
    if (!this.#isWorking) this.#plan();
  }

  stop(): void {
    this.#unfollow?.();
    this.#unfollow = undefined;
    this.#cancel();
    this.#pauseMs = Infinity;
  }

  /** Takes over and repairs now, for a caller that needs the rows of a network that has just been merged. */
  async finish(): Promise<void> {
    await this.#takeOver.runAll();
    await this.#repair();
  }

  #plan(): void {
    this.#cancel();
    if (!this.#unfollow || this.#pauseMs > PAUSE_MS_MAX) return;
    const { environment } = this.#layout;
    const pauseMs = this.#pauseMs * (0.5 + environment.random());
    this.#cancel = environment.after(pauseMs, () => void this.#look());
  }

  async #look(): Promise<void> {
    this.#isWorking = true;
    this.#pauseMs *= 2;
    this.#isRepairDue = false;
    try {
      const foundings = await this.#layout.otherFoundings();
      for (const founding of foundings) {
        if ((await this.#takeOver.run(founding)) > 0) this.#pauseMs = FIRST_PAUSE_MS;
      }
      await this.#repair();
      if (foundings.length === 0 && !this.#isRepairDue) this.#pauseMs = Infinity;
    } catch (error) {
      const isOver = codeOf(error) === 'left' || codeOf(error) === 'superseded';
      if (isOver) this.#pauseMs = Infinity;
      else if (!isBusy(error)) this.#layout.environment.reportError(error);
    }
    this.#isWorking = false;
    this.#plan();
  }

  async #repair(): Promise<void> {
    const { store, name } = this.#layout;
    const notes = store.partition(REUNIONS);
    const latest = await notes.get(LATEST);
    if (latest === undefined || latest === (await notes.get(name))) return;
    await repairCollection(this.#layout, latest as string);
    await store.transaction(async tx => tx.partition(REUNIONS).put(name, latest));
  }
}
