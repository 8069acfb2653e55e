// The life of a club with a read link. Members come and go, tabs crash, and the operator has mishaps. After each
// undisturbed visit the view must equal the rows, for a new reader and for one whose page has stayed open. A link that
// has ended must stay ended, and no reader may ever see a fee.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import type { View } from '../../../src/services/views/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { codeOf, inHome, type Home } from '../../runtime/vault/home.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { seedsTo } from '../../support/scale.ts';
import { gamesOf, openClub, read, withoutFee, type Club } from './club.ts';

const LIFE_COUNT = 50;

/** The first life has all events, and each other one so many. */
const EVENT_COUNT = 4;

const VISIT_MS = 15_000;

class Life {
  readonly #home: Home;
  readonly #random: Random;
  /** Ann's browser takes part in every checking visit, so it knows when a folder is old. */
  #ann: Tabring | undefined;
  #secret = '';
  #view: View | undefined;
  readonly #ended: string[] = [];
  #editCount = 0;

  constructor(home: Home, seed: number) {
    this.#home = home;
    this.#random = new Random(seed);
  }

  async run(eventCount: number): Promise<void> {
    await this.#visit(club => this.#renew(club));
    const events = Object.entries(this.#events).map(([name, event]) => ({
      name,
      event,
      order: this.#random.next(),
    }));
    for (const { name, event } of events.sort((a, b) => a.order - b.order).slice(0, eventCount)) {
      await event();
      await this.#check(name);
    }
  }

  readonly #events: Record<string, () => Promise<unknown>> = {
    'two writers': async () => {
      const clubs = [await this.#open(), await this.#open()];
      await Promise.all(clubs.map(club => this.#edit(club)));
      await this.#leave(...clubs);
    },
    'a crash after a commit': async () => {
      const club = await this.#open();
      await this.#edit(club);
      await this.#home.sim.sleep(this.#random.below(1_500));
      this.#home.sim.crash(club.ring);
    },
    'a restart of the server': () =>
      this.#visit(async club => {
        const { sim } = this.#home;
        await this.#edit(club);
        await sim.sleep(this.#random.below(1_000));
        sim.stopSignaling();
        await sim.sleep(this.#random.below(5_000));
        sim.startSignaling();
      }),
    'a withdrawal': () =>
      this.#visit(async club => {
        await club.shown.withdraw();
        await this.#renew(club);
      }),
    'a change of the secret': () =>
      this.#visit(async club => {
        this.#home.secret = await club.ring.changeSecret({ onSecret: () => {} });
        await this.#renew(club);
      }),
    'a restore': async () => {
      const snapshot = await this.#visit(({ ring }) => bytesOf(backUp(ring)));
      await this.#visit(club => this.#edit(club));
      const club = await this.#open(await this.#home.restore(snapshot));
      await this.#home.sim.sleep(VISIT_MS);
      await this.#leave(club);
    },
    'an old folder': async () => {
      const folder = this.#home.sim.vault.log.copy();
      await this.#visit(async club => {
        await this.#edit(club);
        await club.shown.withdraw();
        await this.#renew(club);
      });
      this.#home.putBack(folder);
    },
    'a merge of both sides of an old folder': async () => {
      const folder = this.#home.sim.vault.log.copy();
      await this.#visit(club => this.#edit(club));
      this.#home.putBack(folder);
      const stranger = await this.#open();
      await this.#edit(stranger);
      await this.#home.sim.sleep(VISIT_MS);
      await this.#leave(stranger);
    },
    'a full vault': () =>
      this.#visit(async club => {
        const { sim } = this.#home;
        const { log } = sim.vault;
        const { dataBytesMax } = log;
        await club.games.put({ id: 'doomed', title: 'Doomed' });
        log.dataBytesMax = 1;
        await sim.sleep(5_000);
        expect(await codeOf(club.games.put({ id: 'refused', title: 'x'.repeat(500) }))).to.equal(
          'store-full',
        );
        await club.games.delete('doomed');
        await sim.sleep(VISIT_MS);
        await this.#compare(club, 'a deletion in a full vault');
        log.dataBytesMax = dataBytesMax;
      }),
  };

  async #open(tab?: Parameters<Home['open']>[1]): Promise<Club> {
    return openClub(await this.#home.open({}, tab));
  }

  async #leave(...clubs: Club[]): Promise<void> {
    for (const { ring } of clubs) this.#home.sim.close(ring);
    await this.#home.sim.sleep(60_000);
  }

  /** Ann's visit. She mends an old folder first, as `<ring-status>` would ask her to. */
  async #visit<Result>(work: (club: Club) => Promise<Result>): Promise<Result> {
    const club = await this.#open(this.#ann);
    this.#ann = club.ring;
    await this.#home.sim.sleep(5_000);
    if (club.ring.snapshot().vault?.status === 'unusable') {
      await club.ring.continueWithout({ forGood: true });
    }
    await this.#home.sim.sleep(VISIT_MS);

    const result = await work(club);
    await this.#home.sim.sleep(VISIT_MS);
    await this.#leave(club);
    return result;
  }

  async #edit({ games }: Club): Promise<void> {
    for (let left = 1 + this.#random.below(3); left > 0; left--) {
      const id = `game ${this.#random.below(8)}`;
      this.#editCount += 1;
      if (this.#random.below(4) === 0) await games.delete(id);
      else await games.put({ id, title: `Edit ${this.#editCount}`, fee: 'hidden' });
    }
  }

  async #renew(club: Club): Promise<void> {
    if (this.#secret !== '') this.#ended.push(this.#secret);
    await this.#edit(club);
    this.#secret = await club.shown.link();
    await this.#view?.close();
    this.#view = await read(this.#home, this.#secret);
    gamesOf(this.#view)
      .where({})
      .observe(rows => expect(rows.filter(row => 'fee' in row)).to.eql([]));
  }

  #check(event: string): Promise<void> {
    return this.#visit(async club => {
      await this.#home.sim.sleep(VISIT_MS);
      await this.#compare(club, event);
      for (const secret of this.#ended) {
        expect(await codeOf(read(this.#home, secret)), `an ended link after ${event}`).to.be.oneOf([
          'withdrawn',
          'secret-changed',
        ]);
      }
    });
  }

  async #compare({ games }: Club, event: string): Promise<void> {
    const rows = (await games.where({}).all()).map(withoutFee);
    const fresh = await read(this.#home, this.#secret);
    expect(await gamesOf(fresh).where({}).all(), `a new reader after ${event}`).to.eql(rows);
    await fresh.close();
    expect(await gamesOf(this.#view!).where({}).all(), `an open page after ${event}`).to.eql(rows);
  }
}

describe('the life of a read link', () => {
  for (const seed of seedsTo(LIFE_COUNT)) {
    it(
      `shows the rows after each undisturbed visit (seed ${seed})`,
      inHome(home => new Life(home, seed).run(seed === 1 ? Infinity : EVENT_COUNT), { seed }),
    );
  }
});
