import type { Random, Simulation } from '../../../src/simulation/index.ts';
import type { StormReport } from '../../support/storm.ts';
import { Device, NETWORK } from './device.ts';
import type { History } from './history.ts';
import { watchMajority } from './majority.ts';
import {
  LAST_DAY,
  TEAM_SIZE,
  WORKING_DAYS,
  Workplace,
  type WorkplaceOptions,
} from './workplace.ts';

/** The people of a day arrive within this time. */
const MORNING_MS = 2_000;
const STAY_MS_MAX = 4_000;
/** Longer than the five seconds after which an absent peer's cells count as vacant. */
const OUTAGE_MS_MAX = 8_000;
/** Longer than the ten minutes after which a larger, younger network could win a merge. */
const LONG_OUTAGE_MS = 660_000;

/** How a visit ends. With `stay` the tab stays open over night. */
const DEPARTURES = ['close', 'close', 'close', 'crash', 'crash', 'wipe', 'stay', 'stay'] as const;
/** The share of the team's departures after which a new person takes the place. */
const FOR_GOOD_SHARE = 0.15;

/** Every month has these days, in a random order. All other days are `ordinary`. */
const EVENTFUL_DAYS = [
  'jointArrival',
  'jointArrivalAndRestart',
  'meeting',
  'peerRestart',
  'peerRestart',
  'serverRestart',
  'bothRestart',
  'bothRestart',
  'longOutage',
] as const;

type DayKind = (typeof EVENTFUL_DAYS)[number] | 'ordinary';

/** An interval, counted from the start of the day. */
type Span = { readonly fromMs: number; readonly forMs: number };

/** A team uses one application for a month, beside an always-on peer. Stops after the day of the first violation. */
export function runMonth(seed: number, options: WorkplaceOptions = {}): Promise<StormReport> {
  return new Month(seed, options).run();
}

class Month {
  readonly #office: Workplace;
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #history: History;
  readonly #alwaysOn: Device;
  readonly #team: Device[];

  constructor(seed: number, options: WorkplaceOptions) {
    this.#office = new Workplace(seed, { ...options, alwaysOn: [NETWORK] });
    this.#sim = this.#office.sim;
    this.#random = this.#office.random;
    this.#history = this.#office.history;
    this.#alwaysOn = new Device(this.#office, 'always-on');
    this.#team = Array.from({ length: TEAM_SIZE }, () =>
      this.#office.newDevice(['auto', 'member']),
    );
  }

  async run(): Promise<StormReport> {
    const kinds = WORKING_DAYS.map((_, index): DayKind => EVENTFUL_DAYS[index] ?? 'ordinary');
    const phase = (work: () => Promise<void>) => this.#office.phase(work, 2 * LONG_OUTAGE_MS);
    await phase(() => this.#begin());
    for (const [index, kind] of this.#random.sample(kinds, kinds.length).entries()) {
      await phase(() => this.#day(WORKING_DAYS[index]!, kind));
    }
    await phase(() => this.#office.checkRest(this.#team));
    await phase(() => this.#checkEnd());
    return this.#office.result();
  }

  async #begin(): Promise<void> {
    const { ring } = await this.#alwaysOn.open();
    watchMajority(this.#sim, ring.id, this.#history);
    const [first, second] = await Promise.all(this.#team.slice(0, 2).map(device => device.open()));
    await this.#office.application.begin(first!, second!);
  }

  async #day(day: number, kind: DayKind): Promise<void> {
    this.#office.dawn(day);
    this.#history.log(`a day of the kind ${kind}`);
    await this.#play(kind);
    await this.#office.dusk();
    if (kind !== 'ordinary') await this.#office.application.checkAvailable(this.#alwaysOn.page!);
  }

  #play(kind: DayKind): Promise<unknown> {
    const random = this.#random;
    switch (kind) {
      case 'ordinary':
        return this.#comeAndGo();
      case 'jointArrival':
        return this.#arriveTogether();
      case 'jointArrivalAndRestart':
        return Promise.all([this.#arriveTogether(), this.#restartPeer(this.#outage())]);
      case 'meeting':
        return this.#meet();
      case 'peerRestart':
        return this.#workThrough({ peer: this.#outage() });
      case 'serverRestart':
        return this.#workThrough({ server: this.#outage() });
      case 'bothRestart': {
        // With `--serve-signaling` both are one process.
        const peer = this.#outage();
        return this.#workThrough({ peer, server: random.next() < 0.3 ? peer : this.#outage() });
      }
      case 'longOutage':
        return this.#longOutage();
    }
  }

  #outage(): Span {
    const random = this.#random;
    return { fromMs: random.between(0, 2 * MORNING_MS), forMs: random.between(0, OUTAGE_MS_MAX) };
  }

  /** One to three people come, and those whose tabs are still open work too. `leaveMs` draws when one of them leaves. */
  #comeAndGo(
    leaveMs = (): number => this.#random.between(0, MORNING_MS + STAY_MS_MAX),
  ): Promise<unknown> {
    const random = this.#random;
    const coming = random.sample(this.#team, 1 + random.below(3));
    const people = this.#team.filter(device => device.page || coming.includes(device));
    return Promise.all(
      people.map(device => {
        const endMs = leaveMs();
        const fromMs = random.between(0, Math.min(MORNING_MS, endMs));
        return this.#visit(device, { fromMs, forMs: endMs - fromMs });
      }),
    );
  }

  #arriveTogether(): Promise<unknown> {
    this.#history.counts.jointArrivals += 1;
    const people = [
      ...this.#team,
      this.#office.newDevice(['auto']),
      this.#office.newDevice(['member']),
    ];
    return Promise.all(
      people.map(device =>
        this.#visit(device, { fromMs: 0, forMs: this.#random.between(2_000, STAY_MS_MAX) }),
      ),
    );
  }

  /** The whole team comes, and leaves within a second. One person never returns. */
  async #meet(): Promise<void> {
    const random = this.#random;
    this.#history.counts.meetings += 1;
    await Promise.all(
      this.#team.map(device => {
        const fromMs = random.between(0, MORNING_MS);
        const endMs = MORNING_MS + STAY_MS_MAX + random.between(0, 1_000);
        return this.#visit(device, { fromMs, forMs: endMs - fromMs });
      }),
    );
    this.#team[0]!.end('close');
    this.#replace(0);
  }

  /** People leave before, during or after the outages, and a new device visits in each. */
  #workThrough({
    peer,
    server,
  }: {
    readonly peer?: Span;
    readonly server?: Span;
  }): Promise<unknown> {
    const random = this.#random;
    const outages = [peer, server].filter(span => span !== undefined);
    const visitors = outages.map(({ fromMs, forMs }) =>
      this.#visit(this.#office.newDevice(['auto', 'member', 'guest']), {
        fromMs: fromMs + random.between(0, forMs),
        forMs: random.between(0, OUTAGE_MS_MAX),
      }),
    );
    // A departure just after the outage finds replicas that are on the move.
    const leaveMs = (): number => {
      const { fromMs, forMs } = random.pick(outages);
      const endMs = fromMs + forMs;
      return random.next() < 0.6 ? random.between(0, endMs) : endMs + random.between(0, 1_500);
    };
    return Promise.all([
      ...visitors,
      this.#comeAndGo(leaveMs),
      peer && this.#restartPeer(peer),
      server && this.#restartServer(server),
    ]);
  }

  /** The team is away, and two new devices stay until the always-on peer is back. */
  #longOutage(): Promise<unknown> {
    for (const device of this.#team) device.end('close');
    if (this.#office.hasGuest) this.#history.counts.longOutagesWithGuest += 1;
    const stay = { fromMs: 1_000, forMs: LONG_OUTAGE_MS + STAY_MS_MAX };
    return Promise.all([
      this.#restartPeer({ fromMs: 0, forMs: LONG_OUTAGE_MS }),
      this.#visit(this.#office.newDevice(['auto']), stay),
      this.#visit(this.#office.newDevice(['member']), stay),
    ]);
  }

  /** Stops and crashes take turns. `tabring-member` stops by closing its tab. */
  async #restartPeer({ fromMs, forMs }: Span): Promise<void> {
    await this.#sim.sleep(fromMs);
    const { counts } = this.#history;
    const how = counts.peerStops > counts.peerCrashes ? 'crash' : 'close';
    counts[how === 'close' ? 'peerStops' : 'peerCrashes'] += 1;
    this.#alwaysOn.end(how);
    await this.#sim.sleep(forMs);
    await this.#alwaysOn.open();
  }

  async #restartServer({ fromMs, forMs }: Span): Promise<void> {
    await this.#sim.sleep(fromMs);
    this.#history.log('the signaling server stops');
    this.#history.counts.serverRestarts += 1;
    this.#sim.stopSignaling();
    await this.#sim.sleep(forMs);
    this.#history.log('the signaling server starts');
    this.#sim.startSignaling();
  }

  async #visit(device: Device, { fromMs, forMs }: Span): Promise<void> {
    await this.#sim.sleep(fromMs);
    await this.#office.visit(device, forMs, () => this.#depart(device));
  }

  #depart(device: Device): void {
    const { counts } = this.#history;
    const index = this.#team.indexOf(device);
    const way = this.#random.pick(DEPARTURES);
    if (way === 'stay' && index >= 0 && device.page) return void (counts.tabsOpenOverNight += 1);
    if (way === 'wipe') {
      counts.lostStores += 1;
      return device.wipe();
    }
    if (way === 'crash') counts.crashes += 1;
    device.end(way === 'crash' ? 'crash' : 'close');
    if (index >= 0 && this.#random.next() < FOR_GOOD_SHARE) this.#replace(index);
  }

  /** A new person takes a place in the team. */
  #replace(index: number): void {
    this.#history.counts.departuresForGood += 1;
    this.#team[index] = this.#office.newDevice(['auto', 'member']);
  }

  /** The team never returns: a new device must find everything at the always-on peer. */
  async #checkEnd(): Promise<void> {
    for (const device of this.#team) device.end('crash');
    this.#office.dawn(LAST_DAY);
    const { application } = this.#office;
    await application.checkAvailable(this.#alwaysOn.page!);
    await application.checkEnd(await this.#office.newDevice(['auto']).open());
  }
}
