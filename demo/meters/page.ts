import { render } from 'lit';
import type { Tabring } from 'tabring';
import type { SendResult } from 'tabring/queues';
import { find } from '../frame/find.ts';
import { endSuddenly } from '../frame/sudden-end.ts';
import { LIMIT_WH, METERS, Utility, type Alarm, type Listeners } from './utility.ts';
import { count, renderAlarms, renderDeadLetters, renderStage, renderTotals } from './view.ts';

const READING_MS = 500;
const STATS_MS = 1_000;
const FLOOD_WAVES = 8;
const WAVE_COUNT = 3_000;
/** A commit is under way after this many messages. */
const LAST_MESSAGE_COUNT = 6;
/** A tab that consumes no lane of the readings is killed after this time. */
const KILL_MS_MAX = 1_500;

const element = (id: string): HTMLElement => find(`#${id}`, HTMLElement);
const anyMeter = (): string => METERS[Math.floor(Math.random() * METERS.length)] ?? METERS[0];

function say(id: string, text: string): void {
  element(id).textContent = text;
}

/** Connects the page's controls and displays to the queues, until `signal` fires. */
export class MetersPage {
  readonly #ring: Tabring;
  readonly #utility: Utility;
  readonly #signal: AbortSignal;
  #isDoomed = false;

  constructor(ring: Tabring, signal: AbortSignal) {
    this.#ring = ring;
    this.#utility = new Utility(ring);
    this.#signal = signal;
  }

  async run(): Promise<void> {
    this.#observe();
    const listeners: Listeners = {
      onReading: () => {
        if (this.#isDoomed) endSuddenly(LAST_MESSAGE_COUNT);
      },
      onPage: ({ meter, wattHours }) =>
        say('pager', `This tab paged an engineer: ${meter}, ${count(wattHours)}\u00a0Wh.`),
    };
    while (!(await this.#attempt(() => this.#utility.consume(listeners, this.#signal)))) {
      if (this.#signal.aborted) return;
      await this.#pause(STATS_MS);
    }
    this.#onClick('flood', () => this.#flood());
    this.#onClick('bad', () => this.#sendBadReading());
    this.#onClick('kill', () => this.#kill());
    await Promise.all([
      this.#repeat(READING_MS, () => this.#sendReading()),
      this.#repeat(STATS_MS, () => this.#showQueues()),
    ]);
  }

  #observe(): void {
    const ring = this.#ring;
    const signal = this.#signal;
    const totals = new Map<string, number>();
    ring.partition<number>('totals').observe(
      {},
      changes => {
        for (const { sortKey, value = 0 } of changes) totals.set(sortKey, value);
        render(renderTotals(totals), element('totals'));
      },
      { signal },
    );
    const showAlarms = (alarms: Alarm[] = []): unknown =>
      render(renderAlarms(alarms), element('alarms'));
    render(renderTotals(totals), element('totals'));
    showAlarms();
    ring.observe<Alarm[]>('alarm log', showAlarms, { signal, localFirst: true });
  }

  async #showQueues(): Promise<void> {
    const { readings, bills } = this.#utility;
    const [first, second, letters] = await Promise.all([
      readings.stats(),
      bills.stats(),
      readings.dead.list({ limit: 3 }),
    ]);
    const act = (action: 'retry' | 'discard', id: string): void => {
      element('dead-title').focus(); // The button is about to disappear.
      void this.#attempt(() => readings.dead[action](id).then(() => this.#showQueues()));
    };
    render(renderStage(first, this.#ring.id), element('readings'));
    render(renderStage(second, this.#ring.id), element('bills'));
    render(renderDeadLetters(letters, first.deadLetters, act), element('dead'));
  }

  async #sendReading(): Promise<void> {
    if (!find('#running', HTMLInputElement).checked) return;
    const mostWh = Math.random() < 0.15 ? 3 * LIMIT_WH : LIMIT_WH / 5;
    await this.#utility.report(anyMeter(), { wattHours: Math.ceil(Math.random() * mostWh) });
  }

  async #sendBadReading(): Promise<void> {
    const meter = anyMeter();
    await this.#utility.report(meter, { wattHours: -1 });
    say('bad-result', `${meter} has reported −1 Wh.`);
  }

  async #flood(): Promise<void> {
    const counts: Record<SendResult, number> = { stored: 0, dropped: 0, duplicate: 0 };
    const send = (): Promise<SendResult> =>
      this.#utility.report(anyMeter(), { wattHours: 1 }, { isDroppable: true });
    for (let wave = 0; wave < FLOOD_WAVES; wave++) {
      const results = await Promise.all(Array.from({ length: WAVE_COUNT }, send));
      for (const result of results) counts[result] += 1;
      const text = `${count(counts.stored)} stored, ${count(counts.dropped)} dropped`;
      say('flood-result', wave + 1 < FLOOD_WAVES ? `${text}…` : `Done: ${text}.`);
      await this.#pause(250);
    }
  }

  /** Every meter reports, so that this tab gets a reading whichever lane it has. */
  async #kill(): Promise<void> {
    this.#isDoomed = true;
    this.#ring.after(KILL_MS_MAX, () => endSuddenly());
    await Promise.all(METERS.map(meter => this.#utility.report(meter, { wattHours: 10 })));
  }

  #onClick(id: string, action: () => Promise<void>): void {
    const button = find(`#${id}`, HTMLButtonElement);
    let isBusy = false;
    const onClick = (): void => {
      if (isBusy) return;
      isBusy = true;
      void this.#attempt(action).then(() => (isBusy = false));
    };
    button.disabled = false;
    button.addEventListener('click', onClick, { signal: this.#signal });
    this.#signal.addEventListener('abort', () => (button.disabled = true));
  }

  async #repeat(intervalMs: number, action: () => Promise<void>): Promise<void> {
    while (!this.#signal.aborted) {
      await this.#attempt(action);
      await this.#pause(intervalMs);
    }
  }

  /** Shows the error if the action fails, and resolves to whether it succeeded. */
  async #attempt(action: () => Promise<void>): Promise<boolean> {
    try {
      await action();
      return true;
    } catch (error) {
      const text = `A call failed: ${error instanceof Error ? error.message : String(error)}.`;
      say('problem', text);
      setTimeout(() => {
        if (element('problem').textContent === text) say('problem', '');
      }, 5_000);
      return false;
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise(resolve => this.#ring.after(delayMs, resolve));
  }
}
