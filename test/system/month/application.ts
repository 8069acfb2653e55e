import type { Collection } from '../../../src/services/collections/index.ts';
import { openFiles, type Files, type MemoryDisk } from '../../../src/services/files/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { objects } from '../../../src/services/objects/index.ts';
import type { Random, Simulation } from '../../../src/simulation/index.ts';
import { bankOf } from '../../services/objects/storm/bank.ts';
import { ACCOUNTS, Work, type Page as BankPage } from '../../services/objects/storm/work.ts';
import { Pipeline } from '../../services/queues/simulated/pipeline.ts';
import { until } from '../../support/world.ts';
import { Attachment } from './attachment.ts';
import { Attendance } from './attendance.ts';
import { DAY_MS, type Calendar } from './calendar.ts';
import { Bookings, bookingsOf, type Booking } from './bookings.ts';
import type { History } from './history.ts';

/** After the last fault, a write must succeed within this time. */
const RECOVERY_MS = 30_000;

/** One load of the application in a tab. */
export type Page = BankPage & {
  readonly ring: Tabring;
  readonly bookings: Collection<Booking>;
  /** Opens the files at the first call. That reads all their records, which most visits need not pay for. */
  files(): Promise<Files>;
  /** Starts the page's consumers at the first call, for the same reason. */
  queues(): Promise<void>;
};

/**
 * What the team's pages do, and what they must see. The objects and the queues are those of their own storms, with
 * their checkers.
 */
export class Application {
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #history: History;
  readonly #attendance: Attendance;
  readonly #bookings: Bookings;
  readonly #attachment: Attachment;
  readonly #accounts: Work;
  readonly #pipeline: Pipeline;
  #pageCount = 0;

  constructor(sim: Simulation, history: History, calendar: Calendar) {
    this.#sim = sim;
    this.#random = sim.random.fork();
    this.#history = history;
    this.#attendance = new Attendance(history);
    this.#bookings = new Bookings(sim.random.fork(), history);
    this.#attachment = new Attachment(history);
    this.#accounts = new Work(sim, text => history.report(text));
    this.#pipeline = new Pipeline(sim.random.fork(), () => calendar.nowMs, 31 * DAY_MS);
  }

  get counts(): Record<string, number> {
    return { objectCalls: this.#accounts.counts.applied, messages: this.#pipeline.counts.stored };
  }

  /** Every page hosts objects. The always-on peer also keeps files and consumes the queues from its start. */
  async open(ring: Tabring, disk: MemoryDisk): Promise<Page> {
    const bank = bankOf(ring);
    const space = objects(ring, { classes: bank.classes });
    let consuming: Promise<void> | undefined;
    const queues = (): Promise<void> => (consuming ??= this.#pipeline.open(ring));
    let opening: Promise<Files> | undefined;
    const files = (): Promise<Files> => (opening ??= openFiles(ring, { disk }));
    if (ring.role === 'always-on') {
      queues().catch((error: unknown) => ring.environment.reportError(error));
      await files();
    }
    return {
      ring,
      number: this.#pageCount++,
      bank,
      space,
      bookings: bookingsOf(ring),
      files,
      queues,
    };
  }

  /** Creates the team's data. With two pages, the always-on peer gets one of the file's three copies. */
  async begin(first: Page, second: Page): Promise<void> {
    await this.#attendance.checkIn(first.ring);
    await second.files();
    await this.#attachment.add(await first.files());
  }

  checkIn({ ring }: Page): Promise<void> {
    return this.#attempt(`the check-in of ${ring.id}`, this.#attendance.checkIn(ring));
  }

  /** After the faults of a day, this page must be able to write. */
  checkAvailable({ ring }: Page, who = 'the always-on peer'): Promise<void> {
    return this.#attendance.checkIn(ring, RECOVERY_MS).catch((error: unknown) => {
      this.#history.report(`${who} cannot write after the faults: ${String(error)}`);
    });
  }

  /** One random piece of work. */
  async act(page: Page): Promise<void> {
    const { ring } = page;
    const chance = this.#random.next();
    if (chance < 0.3) await this.#accounts.act(page);
    else if (chance < 0.6) await this.#send(page);
    else if (chance < 0.9) {
      await this.#attempt(`a booking of ${ring.id}`, this.#bookings.book(page.bookings), ['busy']);
    } else {
      // The end of a page closes its disk, which fails a read that no user waits for any more.
      const read = this.#sim.whileOpen(ring, this.#readFile(page));
      await this.#attempt(`a read of ${ring.id}`, read, ['away']);
    }
  }

  /** An object remembers the id of a call for a day only. */
  endDay(): void {
    this.#accounts.forgetId();
  }

  /** Everything that was confirmed is there, and the application works again. */
  async checkEnd(page: Page): Promise<void> {
    const { ring, space, bookings } = page;
    await this.#attendance.checkIn(ring);
    await this.#bookings.checkEnd(bookings);
    await this.#readFile(page);

    for (const ref of ACCOUNTS) await space.get(ref).deposit(0);
    await until(this.#sim, () => this.#accounts.isAtRest(page));
    await this.#accounts.checkEnd(page);

    await this.#send(page);
    await until(this.#sim, async () => {
      const faults = await this.#pipeline.auditIfEmpty(ring);
      for (const text of faults ?? []) this.#history.report(text);
      return faults !== null;
    });
  }

  async #send(page: Page): Promise<void> {
    await page.queues();
    await this.#pipeline.send(page.ring);
  }

  async #readFile(page: Page): Promise<void> {
    await this.#attachment.read(await page.files());
  }

  #attempt(what: string, call: Promise<void>, allowed: readonly string[] = []): Promise<void> {
    return call.catch((error: unknown) => this.#history.onFailure(what, error, allowed));
  }
}
