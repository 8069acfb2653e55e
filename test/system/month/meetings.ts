import { seniorOf } from '../../../src/core/replication/views/view.ts';
import {
  LossGuard,
  ReplicaWatch,
  type Random,
  type SimulatedPeer,
} from '../../../src/simulation/index.ts';
import type { StormReport } from '../../support/storm.ts';
import { Device } from './device.ts';
import {
  LAST_DAY,
  TEAM_SIZE,
  WORKING_DAYS,
  Workplace,
  type WorkplaceOptions,
} from './workplace.ts';

/** The people of a day arrive within this time. */
const MORNING_MS = 2_000;
/** A meeting lasts from the shorter to the longer time. Replicas may still be on the move at its end. */
const MEETING_MS = [1_000, 8_000] as const;
/** All who leave do so within one of these times. */
const ENDINGS_MS = [0, 1_000, 5_000];
/** At other meetings they leave this far apart. The senior needs a change of view before a second owner may leave. */
const IN_TURN_MS = 1_000;
/** The share of people who close the laptop instead of the tab, at the meetings where any do. */
const CRASH_SHARE = 0.3;
/** The share of departures that are for good, if the data survives that. */
const FOR_GOOD_SHARE = 0.15;
/** The person who stays is alone for up to this time. */
const EVENING_MS = 10_000;
/** Longer than the deadlines of a call and its repetition. Only the start of a page's consumers has none. */
const CALLS_MS_MAX = 120_000;
const PHASE_MS = 600_000;

/**
 * A team meets on each working day, without an always-on peer. At the end all leave together, except the founder, or
 * another person, or nobody. All must be able to work when they are back. In compact placement, a founder who is the
 * senior must also be able to work after the others have said goodbye in turn.
 */
export function runMeetings(seed: number, options: WorkplaceOptions = {}): Promise<StormReport> {
  return new Meetings(seed, options).run();
}

class Meetings {
  readonly #office: Workplace;
  readonly #random: Random;
  readonly #guard: LossGuard;
  readonly #founder: Device;
  /** All devices that will return. */
  #team: Device[];
  /** Some calls of the person who stays end only when the others are back. */
  readonly #visits: Promise<void>[] = [];

  constructor(seed: number, options: WorkplaceOptions) {
    const office = new Workplace(seed, options);
    const replicas = new ReplicaWatch(office.sim, ({ text }) => office.history.report(text));
    this.#office = office;
    this.#random = office.random;
    this.#guard = new LossGuard(office.sim, replicas);
    this.#founder = new Device(office, 'auto');
    this.#team = [this.#founder, office.newDevice(['member']), office.newDevice(['auto'])];
  }

  async run(): Promise<StormReport> {
    const office = this.#office;
    await office.phase(() => this.#begin(), PHASE_MS);
    for (const day of WORKING_DAYS) await office.phase(() => this.#day(day), PHASE_MS);
    await office.phase(() => this.#checkEnd(), PHASE_MS);
    return office.result();
  }

  async #begin(): Promise<void> {
    const first = await this.#founder.open();
    const [second, third] = await Promise.all(this.#team.slice(1).map(device => device.open()));
    await third!.files(); // The file needs three copies.
    await this.#office.application.begin(first, second!);
  }

  async #day(day: number): Promise<void> {
    const [office, random] = [this.#office, this.#random];
    office.dawn(day);
    await this.#gather();
    await office.dusk();
    // A new device that finds nobody would found a second network.
    const newCount = Math.max(0, TEAM_SIZE + random.below(3) - this.#team.length);
    for (let i = 0; i < newCount; i++) this.#team.push(office.newDevice(['auto', 'member']));
    await this.#meet();
  }

  /** Those who come early work without a majority, or wait. */
  async #gather(): Promise<void> {
    const { sim, application } = this.#office;
    const arrive = async (device: Device): Promise<void> => {
      await sim.sleep(this.#random.between(0, MORNING_MS));
      await application.checkIn(await device.open());
    };
    // A device that has never joined would found a second network, too.
    const known = this.#team.filter(device => device.hasJoined);
    await Promise.all(known.map(arrive));
    await application.checkAvailable(this.#random.pick(known).page!, 'the whole team');
    // Pages open the files by chance, and a file is rightly lost when none of its keepers has done so for a week.
    await this.#founder.page!.files();
    await Promise.all(this.#visits.splice(0));
  }

  async #meet(): Promise<void> {
    const [{ history, application }, random] = [this.#office, this.#random];
    const present = this.#team.filter(device => device.page);
    const stayer = random.pick([this.#founder, this.#founder, random.pick(present), null]);
    const [lengthMs, endingMs] = [random.between(...MEETING_MS), random.pick(ENDINGS_MS)];
    const turns = random.next() < 0.4 ? random.sample(this.#team, this.#team.length) : null;
    const crashShare = random.pick([0, CRASH_SHARE]);
    history.counts.meetings += 1;
    history.log(
      `a meeting ends ${turns ? 'in turn' : `within ${endingMs} ms`}, and ${stayer?.tab?.id ?? 'nobody'} stays`,
    );
    let mustGoOn: boolean | undefined;
    const depart = (device: Device): void => {
      if (device === stayer) return;
      mustGoOn ??=
        stayer === this.#founder && turns !== null && crashShare === 0 && this.#isFounderSenior();
      this.#depart(device, random.next() < crashShare ? 'crash' : 'close');
    };
    const attend = (device: Device): Promise<void> =>
      new Promise((resolve, reject) => {
        const onEnd = (): void => resolve(depart(device));
        const laterMs = turns ? turns.indexOf(device) * IN_TURN_MS : random.between(0, endingMs);
        const visit = this.#office.visit(device, lengthMs + laterMs, onEnd);
        this.#visits.push(visit.catch(reject));
      });
    await Promise.all(this.#team.map(attend));
    if (!stayer?.page) return;
    if (mustGoOn) history.counts.foundersAlone += 1;
    if (mustGoOn) await application.checkAvailable(stayer.page, 'the founder');
    else await this.#office.sim.sleep(random.between(0, EVENING_MS));
    history.log(`${stayer.tab!.id} has ${describeSlots(stayer.tab!)}`);
    if (stayer.page.ring.missing) history.counts.blockedEvenings += 1;
    // A call that outlasted the skipped night would repeat an id days later, when it is rightly forgotten.
    await Promise.race([Promise.all(this.#visits), this.#office.sim.sleep(CALLS_MS_MAX)]);
  }

  /** Whether the placement is compact, and the founder has regained its place in all slots. */
  #isFounderSenior(): boolean {
    const { id, peer } = this.#founder.tab!;
    const slots = [...(peer?.keeper?.slots() ?? [])].filter(({ view }) => seniorOf(view) === id);
    return (
      peer?.roster.placement === 'compact' && slots.length === this.#office.sim.terms.slotCount
    );
  }

  #depart(device: Device, how: 'close' | 'crash'): void {
    const { counts } = this.#office.history;
    const isLast = device !== this.#founder && this.#random.next() < FOR_GOOD_SHARE;
    const isForGood = isLast && this.#guard.canLose(device.tab!);
    this.#office.history.log(`the founder has ${describeSlots(this.#founder.tab!)}`);
    if (how === 'crash') counts.crashes += 1;
    device.end(how);
    if (!isForGood) return;
    counts.departuresForGood += 1;
    this.#guard.lose(device.tab!);
    device.wipe();
    this.#team = this.#team.filter(other => other !== device);
  }

  async #checkEnd(): Promise<void> {
    const office = this.#office;
    office.dawn(LAST_DAY);
    await this.#gather();
    await office.checkRest(this.#team);
    await Promise.all(this.#team.map(device => device.page!.files()));
    await office.application.checkEnd(await office.newDevice(['auto']).open());
  }
}

/** The views of a peer with the states of its cells, for the log. */
function describeSlots({ peer }: SimulatedPeer): string {
  const texts = [...(peer?.keeper?.slots() ?? [])].map(({ view, cells, accepted }) => {
    const next = accepted ? `, accepted ${accepted.proposal.owners.join()}` : '';
    return `epoch ${view.epoch} of ${view.owners.join()} (${[...cells.values()].join()}${next})`;
  });
  return [...new Set(texts)].join('; ').replaceAll(/peer-0*/g, '') || 'no view';
}
