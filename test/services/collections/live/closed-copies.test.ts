import { expect } from 'chai';
import { codeOf } from '../../../../src/kit/errors.ts';
import {
  collection,
  live,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { Club, type Post } from '../../access/club.ts';
import { Device } from '../../access/copies/device.ts';
import { SimulatedBrowser } from '../offline/simulated-browser.ts';
import { fill, open, openRules, statesOf, type Person } from './planner.ts';

/*
 * Goal: an offline join never shows half a commit, although a browser's pages open different collections. Method: each
 * commit gives a shift and its lead the same round, while a page has opened only the people.
 */

const SERVED = { rules: (_: unknown, ring: Post['ring']) => openRules(ring) };

interface Browser {
  load(): Promise<PartitionStore>;
  setOnline(isOnline: boolean): void;
}

async function browserOf(club: Club, post: Post, isClient: boolean): Promise<Browser> {
  if (isClient) {
    const device = await Device.admit(club, post, 'writer');
    return {
      load: () => device.load(false).then(() => device.client),
      setOnline: isOnline => {
        device.post = isOnline ? post : null;
        device.cut();
      },
    };
  }
  const browser = new SimulatedBrowser(club.sim, 'reader');
  let ring = await browser.open(undefined, { network: post.ring.network, role: 'guest' });
  return {
    load: async () => (ring = await browser.open(ring)),
    setOnline: isOnline => (isOnline ? club.sim.heal() : club.cut(ring)),
  };
}

function joinOf(store: PartitionStore) {
  const { board } = open(store, 'offline');
  return statesOf(
    live(store, async tx => (await board(tx)).flatMap(one => [one.round, one.lead?.round])),
  );
}

const peopleOf = (store: PartitionStore) => collection<Person>(store, 'people', { offline: true });

async function commit({ ring }: Post, round: number): Promise<void> {
  const { shifts, people } = open(ring);
  await ring.transaction(async tx => {
    await shifts.in(tx).update(0, { round });
    await people.in(tx).update(0, { round });
  });
}

for (const isClient of [false, true]) {
  describe(`an offline join of a ${isClient ? 'client' : 'peer'}`, () => {
    /** After `firstVisit`, a page with only the people gets a commit. Returns what the join then shows offline. */
    async function afterCommit(
      club: Club,
      post: Post,
      firstVisit: (store: PartitionStore) => unknown,
      { round = 1 } = {},
    ) {
      await fill(open(post.ring), 1);
      const browser = await browserOf(club, post, isClient);
      firstVisit(await browser.load());
      await club.sim.sleep(3_000);
      const people = peopleOf(await browser.load());
      await club.sim.sleep(3_000);
      if (round > 0) await commit(post, round);
      await club.sim.sleep(3_000);
      expect((await people.get(0))?.round).to.equal(round);
      browser.setOnline(false);
      const states = joinOf(await browser.load());
      await club.until(() => states.length > 0, 120_000);
      return { browser, states };
    }

    it('works after a page without one of its copies has got a commit', () =>
      Club.run(async (club, post) => {
        const { states } = await afterCommit(club, post, joinOf);
        expect(states.map(({ value }) => value)).to.deep.equal([[1, 1]]);
      }, SERVED));

    it('works at its first run if its copies were last read together', () =>
      Club.run(async (club, post) => {
        const { states } = await afterCommit(club, post, store => open(store, 'offline'), {
          round: 0,
        });
        expect(states.map(({ value }) => value)).to.deep.equal([[0, 0]]);
      }, SERVED));

    it('fails at its first run if they are of different moments, and recovers with a connection', () =>
      Club.run(async (club, post) => {
        const { browser, states } = await afterCommit(club, post, store => open(store, 'offline'));
        browser.setOnline(true);
        await club.until(() => states.length > 1, 120_000);
        expect(states.map(({ value, error }) => value ?? codeOf(error))).to.deep.equal([
          'incomplete',
          [1, 1],
        ]);
      }, SERVED));
  });
}

describe('a join beside another tab that has opened one of its copies', () => {
  it('shows only whole commits, and the last one', () =>
    Club.run(async (club, post) => {
      await fill(open(post.ring), 1);
      const browser = new SimulatedBrowser(club.sim, 'reader');
      const options = { network: post.ring.network, role: 'guest' } as const;
      peopleOf(await browser.open(undefined, options));
      const states = joinOf(await browser.open(undefined, options));
      for (let round = 1; round <= 20; round++) {
        await commit(post, round);
        await club.sim.sleep(round * 10);
      }
      await club.until(() => states.at(-1)?.value?.[0] === 20);
      expect(states.length).to.be.above(5);
      expect(states.filter(({ value, error }) => error ?? new Set(value).size > 1)).to.deep.equal(
        [],
      );
    }, SERVED));
});
