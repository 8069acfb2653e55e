import type { MemoryRecords } from '../../../../../src/services/collections/local/offline/disk/memory-device.ts';
import type { Simulation } from '../../../../../src/simulation/index.ts';
import { degreeOf } from '../../../../support/degree.ts';
import { Storm, type StormReport } from '../../../../support/storm.ts';
import { JOIN, SimulatedBrowser } from '../simulated-browser.ts';
import { audit } from './audit.ts';
import { CRASH_MS_MAX, History, Person } from './person.ts';

const STEP_COUNT = 30;
const STEP_MS_MAX = 300;
/** After the faults, all outboxes must be empty and online within this time. */
const DRAIN_MS = 120_000;

/**
 * Three people, one of them with two tabs, edit while they are cut off, crash, close, return, fill their disks, and copy
 * or restore their profiles. Odd seeds have an always-on peer. Then everyone returns, and the outcome is audited.
 */
export async function runStorm(seed: number): Promise<StormReport> {
  const storm = new Storm(seed, { slotCount: 2, degree: degreeOf(seed, 3) });
  const history = new History(storm.violations);
  const people = new People(storm.sim, history);
  const { counts, saved, rejected, desks, cards } = history;
  await storm.phase(async () => {
    await people.begin({ hasAlwaysOn: seed % 2 === 1 });
    // A storm without any offline action has tested too little, so it goes on.
    const stepCount = (): number => STEP_COUNT * (counts.offlineActions > 0 ? 1 : 4);
    for (let step = 0; step < stepCount() && storm.violations.length === 0; step++) {
      await people.step();
    }
    await people.end();
  }, 600_000);
  const seconds = Math.round(storm.sim.nowMs / 1_000);
  return storm.result({
    ...counts,
    saved: saved.length,
    rejected: rejected.size,
    dependents: desks.dependents.size,
    replacedRows: desks.replaced.size,
    retries: desks.retryCount,
    conflicts: cards.conflicts.size,
    replacements: cards.retryCount,
    seconds,
  });
}

class People {
  readonly #sim: Simulation;
  readonly #history: History;
  readonly #people: Person[];
  readonly #openings: Promise<void>[] = [];
  #backup: {
    readonly disk: MemoryRecords;
    readonly savedCount: number;
    readonly cardTokens: ReadonlySet<string>;
  } | null = null;

  constructor(sim: Simulation, history: History) {
    this.#sim = sim;
    this.#history = history;
    this.#people = ['ann', 'bob', 'cy'].map(
      name => new Person(sim, history, new SimulatedBrowser(sim, name)),
    );
  }

  async begin({ hasAlwaysOn }: { readonly hasAlwaysOn: boolean }): Promise<void> {
    if (hasAlwaysOn) await this.#sim.join({ ...JOIN, role: 'always-on' });
    for (const person of [...this.#people, this.#people[0]!]) await person.open();
    const { notes } = this.#people[0]!.tabs[0]!.app!;
    await notes.insertAll([{ id: 'shared' }]);
    await this.#people[0]!.tabs[0]!.cards!.begin();
    if (!(await notes.get('shared', { optimistic: true }))) {
      this.#history.violations.push('a tab does not find the row that it has just inserted');
    }
    await this.#sim.sleep(500);
  }

  async step(): Promise<void> {
    const random = (): number => this.#sim.random.next();
    const person = this.#sim.random.pick(this.#people);
    if (person.tabs.length === 0) return; // A copy that is still joining.
    const tab = this.#sim.random.pick(person.tabs);
    const draw = random();
    if (!tab.app) this.#openings.push(person.open(tab));
    else if (draw < 0.55) {
      for (let count = 1 + random() * 3; count >= 1; count--) person.edit(tab, random);
    } else if (draw < 0.63) {
      person.crashesInCommit = true;
      person.edit(tab, random);
    } else if (draw < 0.7) {
      // In the middle of saving or sending.
      person.edit(tab, random);
      await this.#sim.sleep(random() * 300);
      person.end(tab, 'crash');
    } else if (draw < 0.75) person.end(tab, 'close');
    else if (draw < 0.9) this.#cut(person, !person.isCutOff);
    else if (draw < 0.94) person.browser.isFull = true;
    else if (draw < 0.96) this.#copy(person);
    else this.#backUpOrRestore();
    if (random() < 0.2) for (const { browser } of this.#people) browser.isFull = false;
    await this.#sim.sleep(random() * STEP_MS_MAX);
  }

  async end(): Promise<void> {
    const { violations } = this.#history;
    if (violations.length > 0) return;
    for (const person of this.#people) person.crashesInCommit = false;
    await this.#sim.sleep(CRASH_MS_MAX);
    const ranked = this.#people.map(person => ({ person, rank: this.#sim.random.next() }));
    for (const { person } of ranked.sort((a, b) => a.rank - b.rank)) {
      person.browser.isFull = false;
      this.#cut(person, false);
      for (const tab of person.tabs) this.#openings.push(person.open(tab));
      await this.#sim.sleep(this.#sim.random.next() * 500);
    }
    await Promise.all(this.#openings);
    const apps = this.#people.flatMap(({ tabs }) => tabs.map(({ app }) => app!));
    const states = () =>
      apps.map(({ outbox: { state } }) => `${state.status} ${state.pending.length}`);
    const deadlineMs = this.#sim.nowMs + DRAIN_MS;
    let found: string[];
    // Views follow the ring with a delay, so only a difference that lasts is a violation.
    do {
      await this.#sim.sleep(500);
      const isDrained = states().every(state => state === 'online 0');
      found = isDrained
        ? await audit(this.#history, this.#people, apps[0]!)
        : [`not drained: ${states().join()}`];
    } while (found.length > 0 && violations.length === 0 && this.#sim.nowMs < deadlineMs);
    violations.push(...found);
  }

  #cut(person: Person, isCutOff: boolean): void {
    person.isCutOff = isCutOff;
    const apart = this.#people.filter(each => each.isCutOff);
    if (apart.length === 0) this.#sim.heal();
    else {
      this.#sim.partition(
        apart.map(({ tabs }) => tabs.map(({ ring }) => this.#sim.tabOf(ring).id)),
      );
    }
  }

  /** A second browser begins with the same outbox, and both go on. */
  #copy(person: Person): void {
    const { counts } = this.#history;
    if (counts.copies > 0) return;
    counts.copies += 1;
    const browser = new SimulatedBrowser(this.#sim, 'copy', person.browser.snapshot());
    const copy = new Person(this.#sim, this.#history, browser, person.profile);
    this.#people.push(copy);
    this.#openings.push(copy.open());
  }

  /** Bob's disk goes back to an earlier state, with actions that may have been committed since. */
  #backUpOrRestore(): void {
    const bob = this.#people[1]!;
    const { saved, replaced, counts, cards } = this.#history;
    // A copy that runs on would send its actions beside those of the restored disk, in any order.
    if (counts.copies > 0) return;
    if (!this.#backup) {
      this.#backup = {
        disk: bob.browser.snapshot(),
        savedCount: saved.length,
        cardTokens: cards.savedTokens,
      };
      return;
    }
    for (const tab of bob.tabs) bob.end(tab, 'crash');
    for (const { who, token } of saved.slice(this.#backup.savedCount)) {
      if (who === 'bob') replaced.add(token);
    }
    cards.restore('bob', this.#backup.cardTokens);
    bob.browser.disk = this.#backup.disk;
    this.#backup = null;
    counts.restores += 1;
  }
}
