import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { collection, live, outbox } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { long } from '../../../support/scale.ts';
import { JOIN, NETWORK, until, World, type WorldOptions } from '../../../support/world.ts';

const PHONE_COUNT = 6;

const VAULT = {
  ...JOIN,
  vault: true,
  secret: 'a-long-secret-for-the-simulated-poll-0123456789',
  signaling: 'http://localhost/signaling',
} as const;

/** A request as its origin sends it. */
type Sent = { readonly from: string; readonly type: string; readonly text: string };

interface Poll {
  readonly sim: Simulation;
  readonly world: World;
  readonly teacher: Tabring;
  readonly phones: readonly Tabring[];
  /** Returns the requests that are sent from now on. */
  record(): readonly Sent[];
}

type PollOptions = Pick<WorldOptions, 'tamper'> & { readonly isCrowd?: boolean };

/** A teacher and some phones, with a vault. */
function inPoll(
  { isCrowd = true, ...options }: PollOptions,
  test: (poll: Poll) => Promise<void>,
): Promise<void> {
  const config = { replicas: { crowds: { crowdCount: isCrowd ? 2 : Infinity, fanCount: 2 } } };
  const world = new World({ join: VAULT, network: NETWORK, config, hasCodec: true, ...options });
  const { sim } = world;

  const record = (): Sent[] => {
    const sent: Sent[] = [];
    sim.onSend.push(({ id }, message) => {
      if (message.type !== 'route.forward' || message.trail.length > 1) return;
      const { payload } = message;
      sent.push({ from: id, type: payload.type, text: JSON.stringify(payload) });
    });
    return sent;
  };

  return sim.drive(async () => {
    const [teacher, ...phones] = await world.joinAll(1 + PHONE_COUNT);
    await collection(teacher, 'votes').insert({ id: 'first', choice: 0 });
    await collection(teacher, 'counts').insert({ id: 'first' });
    await test({ sim, world, teacher, phones, record });
  });
}

/** Lets each phone observe the votes. Returns whether all show so many. */
function watchVotes({ phones }: Poll, offline = false): (count: number) => boolean {
  const counts = phones.map(() => 0);
  for (const [at, ring] of phones.entries()) {
    const votes = collection(ring, 'votes', { offline });
    votes.where({}).observe(rows => (counts[at] = rows.length), { size: 1_000 });
  }
  return count => counts.every(one => one === count);
}

describe('a poll', function () {
  this.timeout(120_000);

  it('shows a join again as soon as the vault answers checks again', () => {
    let isLosing = false;
    const tamper: WorldOptions['tamper'] = (_, __, message) => {
      const isCheck = message.type === 'route.forward' && message.payload.type === 'observe.check';
      return isLosing && isCheck ? null : message;
    };

    return inPoll({ tamper }, async ({ sim, teacher, phones }) => {
      const joins = phones.map(ring => {
        const both = [collection(ring, 'votes'), collection(ring, 'counts')];
        const join = live(ring, tx => Promise.all(both.map(one => one.in(tx).where({}).count())));
        join.subscribe(() => {});
        return join;
      });
      const haveVotes = (count: number) => () => joins.every(one => one.state.value?.[0] === count);
      await until(sim, haveVotes(1));
      await collection(teacher, 'votes').insert({ id: 'second' });
      await until(sim, haveVotes(2));

      isLosing = true;
      await collection(teacher, 'votes').insert({ id: 'third' });
      await sim.sleep(4_000);
      expect(haveVotes(3)()).to.equal(false);

      isLosing = false;
      await until(sim, haveVotes(3), { withinMs: 5_000 });
    });
  });

  it('costs offline copies no read for the votes of others', () =>
    inPoll({}, async poll => {
      const { sim, teacher, phones } = poll;
      const shows = watchVotes(poll, true);
      const votes = collection(teacher, 'votes');
      await until(sim, () => shows(1));
      await votes.insert({ id: 'second' });
      await until(sim, () => shows(2));
      await sim.sleep(2_000);

      const sent = poll.record();
      for (let at = 0; at < 10; at++) await votes.insert({ id: `vote ${at}` });
      await until(sim, () => shows(12));
      const reads = sent.filter(({ text }) => text.includes('"wantsValues":true'));
      expect(reads.filter(({ from }) => from !== teacher.id)).to.deep.equal([]);

      const voter = phones[0]!;
      await collection(voter, 'votes', { offline: true }).insert({ id: 'own' });
      await outbox(voter).flush();
      await until(sim, () => shows(13));
    }));

  for (const isCrowd of [true, false]) {
    const among = isCrowd ? 'in a crowd' : 'among a few tabs';
    const indexed = { indexes: { byChoice: ['choice'] } } as const;

    const declare = isCrowd ? it : long(it);

    declare(`leaves a new index to one tab ${among}, so that no vote waits behind the others`, () =>
      inPoll({ isCrowd }, async poll => {
        const { sim, world, phones } = poll;
        const shows = watchVotes(poll);
        await until(sim, () => shows(1));
        const newer = await world.join();

        // Rows for several steps. Each step that a tab loses would be a turn.
        const rows = Array.from({ length: 200 }, (_, at) => ({ id: `row ${at}`, choice: at }));
        await collection(poll.teacher, 'votes').insertAll(rows);
        await sim.sleep(2_000);

        const sent = poll.record();
        await collection(newer, 'votes', indexed).ready();
        await Promise.all(phones.map(ring => collection(ring, 'votes').insert({ id: ring.id })));
        await sim.sleep(5_000);

        const isBuilding = ({ type, text }: Sent): boolean =>
          type === 'transaction.askTurn' && text.includes('votes/build');
        const builders = new Set(sent.filter(isBuilding).map(({ from }) => from));
        expect(builders.size).to.be.at.most(1);
      }),
    );

    declare(`finishes that index ${among} if its tab crashes`, () =>
      inPoll({ isCrowd }, async poll => {
        const { sim, world, teacher } = poll;
        const rows = Array.from({ length: 200 }, (_, at) => ({ id: `row ${at}`, choice: at }));
        await collection(teacher, 'votes').insertAll(rows);
        const shows = watchVotes(poll);
        await until(sim, () => shows(201));

        const newer = await world.join();
        const sent = poll.record();
        const stepsOf = (isWanted: (from: string) => boolean): Sent[] =>
          sent.filter(({ from, text }) => isWanted(from) && text.includes('votes/build'));
        void sim.whileOpen(newer, collection(newer, 'votes', indexed).ready());
        await until(sim, () => stepsOf(from => from === newer.id).length > 0, { everyMs: 10 });
        sim.crash(newer);
        await sim.sleep(40_000);

        // A page that only opens the collection now finds the index complete.
        const votes = collection(await world.join(), 'votes', indexed);
        expect(await votes.where({ choice: 199 }).all()).to.deep.equal([rows.at(-1)]);
      }),
    );
  }
});
