import { expect } from 'chai';
import { isLong, seedsTo } from '../../../support/scale.ts';
import { expectWarning } from '../../../support/warnings.ts';
import { hostOf, LOG, loseReplyTo, scenario, type Tab } from './world.ts';

/*
 * Goal: a call takes effect once, whenever its host fails or changes. Method: each scenario stops a
 * host at one chosen moment, and compares the replies with the words that the log has afterwards.
 */

const addAll = ({ log }: Tab, words: readonly string[]): Promise<number[]> =>
  Promise.all(words.map(word => log.add(word)));

/** Each tab adds three words at once. Every reply must be its word's position, in the tab's order. */
async function addFromEach(tabs: readonly Tab[], round: string): Promise<void> {
  const before = await tabs[0]!.log.words();
  const wordsOf = (i: number): string[] => [1, 2, 3].map(n => `${round} ${i}.${n}`);
  const replies = await Promise.all(tabs.map((tab, i) => addAll(tab, wordsOf(i))));
  const after = await tabs[0]!.log.words();
  expect(after).to.have.length(before.length + 3 * tabs.length);
  for (const [i, positions] of replies.entries()) {
    expect(positions.map(position => after[position - 1])).to.deep.equal(wordsOf(i));
    expect(positions).to.deep.equal(positions.toSorted((a, b) => a - b));
  }
}

describe('a host that is killed', () => {
  it('before the commit: the next host runs the calls', () =>
    scenario(async world => {
      const [host, caller] = await world.openFour();
      host.inMethod = () => world.sim.crash(host.ring);
      expect(await addAll(caller, ['a', 'b'])).to.deep.equal([2, 3]);
      expect([host.runs.includes('a'), caller.runs.includes('a')]).to.deep.equal([true, true]);
      expect(await caller.log.words()).to.deep.equal(['first', 'a', 'b']);
      expect(await hostOf(caller)).to.equal(caller.ring.id);
    }));

  it('after the commit: the caller gets the stored reply, and the call does not run again', () =>
    scenario(async world => {
      const [host, caller] = await world.openFour();
      loseReplyTo(host, 'a', () => world.sim.crash(host.ring));
      expect(await addAll(caller, ['a', 'b'])).to.deep.equal([2, 3]);
      expect(world.sim.isOpen(host.ring)).to.equal(false);
      expect(caller.runs).not.to.include('a');
      expect(await caller.log.words()).to.deep.equal(['first', 'a', 'b']);
    }));

  it('after the reply: the call is durable, and a repeat of its id gets the same reply', () =>
    scenario(async world => {
      const [host, caller, other] = await world.openFour();
      expect(await caller.space.with(LOG, { id: 'click' }).add('a')).to.equal(2);
      world.sim.crash(host.ring);
      expect(await other.log.words()).to.deep.equal(['first', 'a']);
      expect(await other.space.with(LOG, { id: 'click' }).add('a')).to.equal(2);
      expect(await caller.log.add('b')).to.equal(3);
    }));

  it('after each message of its commit: the calls take effect once', () =>
    scenario(async world => {
      const { sim } = world;
      const [first, ...callers] = await world.openFour('member');
      let host = first;
      for (const messageCount of isLong ? [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12] : [2]) {
        if (!sim.isOpen(host.ring)) host = await world.reload(host);
        const { ring } = host;
        await host.space.move(LOG, ring.id);
        let leftCount = Infinity;
        host.inMethod = () => void (leftCount = Math.min(leftCount, messageCount));
        sim.onSend.push(({ id }) => {
          if (id === ring.id && --leftCount === 0) sim.after(0, () => sim.crash(ring));
        });
        await addFromEach(callers, `kill ${messageCount}`);
        await sim.sleep(1_000);
        expect(sim.isOpen(ring), `killed after ${messageCount} messages`).to.equal(false);
      }
    }));
});

describe('a host that stops inside a method, is replaced, and continues', () => {
  for (const fault of ['pause', 'freeze'] as const) {
    it(`commits nothing stale, and its own call takes effect once (${fault})`, () =>
      expectWarning(/log\.add is not part of the enclosing transaction/, () =>
        scenario(async world => {
          const { sim } = world;
          const [host, caller] = await world.openFour();
          let own: Promise<number> | undefined;
          host.inMethod = async () => {
            host.inMethod = undefined;
            own = host.log.add('own');
            sim[fault](host.ring, 12_000);
            await new Promise<void>(resolve => host.ring.after(100, resolve));
          };
          const startMs = sim.nowMs;
          expect(await addAll(caller, ['a', 'b'])).to.deep.equal([2, 3]);
          expect(sim.nowMs - startMs, 'the caller did not wait for the host').to.be.below(12_000);
          expect(await own).to.equal(4);
          await sim.sleep(2_000);
          expect(await host.log.words()).to.deep.equal(['first', 'a', 'b', 'own']);
          expect(host.space.hosted()).to.deep.equal([]);
        }),
      ));
  }
});

describe('changes of the host that cross', () => {
  for (const seed of seedsTo(isLong ? 20 : 1)) {
    it(`leave one host and lose no call (seed ${seed})`, () =>
      scenario(
        async world => {
          const { sim } = world;
          const [first, b, c, d] = await world.openFour();
          const soon = (): Promise<void> => sim.sleep(sim.random.below(40));
          const move = (by: Tab, to: Tab): Promise<void> =>
            soon().then(() => by.space.move(LOG, to.ring.id));

          await Promise.all([move(b, c), move(c, b), move(d, d), addFromEach([b, c, d], 'moves')]);

          for (const hasMove of [false, true]) {
            const victim = hasMove ? await world.reload(first) : first;
            await move(b, victim);
            await addFromEach([b, c, d], `before ${hasMove}`);
            const { epoch } = await b.space.inspect(LOG);
            sim.crash(victim.ring);
            await Promise.all([addFromEach([b, c, d], `kill ${hasMove}`), hasMove && move(c, d)]);
            if (!hasMove) {
              const { epoch: next } = await b.space.inspect(LOG);
              expect(next, 'three takeovers have one winner').to.equal(epoch + 1);
            }
          }

          await addFromEach([b, c, d], 'calm');
          const hosts = [b, c, d].filter(({ space }) => space.hosted().length > 0);
          expect(hosts.map(({ ring }) => ring.id)).to.deep.equal([await hostOf(b)]);
        },
        { seed },
      ));
  }
});
