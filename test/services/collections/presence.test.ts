import { expect } from 'chai';
import { Presence } from '../../../src/services/collections/index.ts';
import { TabringError, type PeerId, type SendOptions, type Tabring } from '../../../src/index.ts';
import { inVirtualTime } from './labs.ts';
import { codeOf, expectInvalidArguments, pause, until, untilEqual } from './tasks.ts';

type Here = Presence<{ readonly name: string }>;

/** Three simulated tabs, each with a presence of its own. */
function withPeople(
  test: (people: readonly [Here, Here, Here], rings: readonly Tabring[]) => Promise<void>,
): Promise<void> {
  return inVirtualTime(async sim => {
    const join = (): Promise<Tabring> => sim.join({ network: 'lab', role: 'member' });
    const rings = [await join(), await join(), await join()];
    const [ann, bob, cleo] = ['Ann', 'Bob', 'Cleo'].map(
      (name, at) => new Presence(rings[at]!, 'room', { name }),
    );
    await test([ann!, bob!, cleo!], rings);
  });
}

describe('the presence of others', () => {
  const enter = (presence: Here): (() => void) => presence.listen(() => {});

  const namesOf = ({ others }: Here): string =>
    others
      .map(({ state }) => state.name)
      .toSorted()
      .join();

  const shows = (presence: Here, names: string) => untilEqual(() => namesOf(presence), names);

  it('tells who comes, changes and goes', () =>
    withPeople(async ([ann, bob, cleo]) => {
      enter(ann);
      const leave = enter(bob);
      await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
      enter(cleo);
      await Promise.all([shows(ann, 'Bob,Cleo'), shows(bob, 'Ann,Cleo'), shows(cleo, 'Ann,Bob')]);
      ann.set({ name: 'Anna' });
      await Promise.all([shows(bob, 'Anna,Cleo'), shows(cleo, 'Anna,Bob')]);
      leave();
      expect(bob.others).to.deep.equal([]);
      await Promise.all([shows(ann, 'Cleo'), shows(cleo, 'Anna')]);
      enter(bob);
      await Promise.all([shows(ann, 'Bob,Cleo'), shows(bob, 'Anna,Cleo')]);
    }));

  it('forgets soon who goes without a word', () =>
    withPeople(async ([ann, bob], rings) => {
      enter(ann);
      enter(bob);
      await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
      await rings[1]!.leave(); // Its presence cannot say goodbye any more.
      await shows(ann, '');
    }));

  it('shows where pointers are, and the last place for certain', () =>
    withPeople(async ([ann, bob], rings) => {
      const messages: unknown[] = [];
      rings[1]?.on('message', ({ payload }) => messages.push(payload));
      enter(ann);
      const seen: number[] = [];
      bob.listen(() => seen.push(bob.others[0]?.pointer?.x ?? -1));
      await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
      for (let x = 0; x <= 200; x++) {
        ann.point({ x, y: 1 });
        if (x % 10 === 0) await pause(5);
      }
      await untilEqual(() => seen.at(-1), 200);
      expect(seen, 'fewer than were given').to.have.length.below(30);
      expect(seen).to.deep.equal(seen.toSorted((a, b) => a - b));
      ann.point(null);
      await until(() => bob.others[0]?.pointer === null);
      expect(messages, 'the application sees none of it').to.deep.equal([]);
    }));

  it('shows pointers by the usual way where there is no direct link, one at a time', () =>
    withPeople(async ([ann, bob], rings) => {
      const ring = rings[0]!;
      const send = ring.send.bind(ring);
      let openCount = 0;
      let openCountMax = 0;
      ring.send = async (peer: PeerId, payload: unknown, options?: SendOptions): Promise<void> => {
        if (options?.channel) {
          throw new TabringError('unreachable', 'there is no link to that peer');
        }
        openCountMax = Math.max(openCountMax, ++openCount);
        await pause(400);
        await send(peer, payload as string, options);
        openCount -= 1;
      };
      enter(ann);
      const seen: number[] = [];
      bob.listen(() => seen.push(bob.others[0]?.pointer?.x ?? -1));
      await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
      for (let x = 0; x <= 60; x++) {
        ann.point({ x, y: 1 });
        await pause(20);
      }
      expect(seen.at(-1), 'while it moves').to.be.above(0);
      // One, and those that confirm where it has rested when this page had no time to move it.
      expect(openCountMax).to.be.below(5);
      await untilEqual(() => seen.at(-1), 60);
    }));

  it('keeps rooms apart, and what listens to one tab together', () =>
    withPeople(async ([ann], rings) => {
      const [ring] = rings;
      const bob = new Presence(rings[1]!, 'other', { name: 'Bob' });
      const second = new Presence(ring!, 'other', { name: 'Ann too' });
      enter(ann);
      const leave = enter(ann);
      enter(second);
      enter(bob);
      await Promise.all([shows(second, 'Bob'), shows(bob, 'Ann too')]);
      leave();
      leave(); // Once more does no harm.
      expect(namesOf(ann)).to.equal('');
      bob.point({ x: 1, y: 2 });
      await until(() => second.others[0]?.pointer?.y === 2);
      expect(ann.others).to.deep.equal([]);
    }));

  it('is not announced by listeners that come and go at once', () =>
    withPeople(async ([ann, bob]) => {
      enter(ann);
      const seen = new Set<string>();
      ann.listen(() => seen.add(namesOf(ann)));
      enter(bob)(); // As React's StrictMode does.
      enter(bob);
      await shows(ann, 'Bob');
      await shows(bob, 'Ann');
      expect([...seen]).to.deep.equal(['Bob']);
    }));

  it('refuses what makes none', () =>
    withPeople(async ([ann], rings) => {
      const [ring] = rings;
      await expectInvalidArguments([
        () => new Presence({} as Tabring, 'room', 1),
        () => new Presence(ring!, '', 1),
        () => new Presence(ring!, 'x'.repeat(51), 1),
        () => ann.listen(null as unknown as () => void),
      ]);
    }));

  it('is shared by two objects of one name, and ends with the last of them', () =>
    withPeople(async ([ann, bob], rings) => {
      const again = new Presence(rings[0]!, 'room', { name: 'Anna' });
      for (const presence of [ann, again, bob]) enter(presence);
      await ann.close();
      expect(await codeOf(() => ann.set({ name: 'Ann' }))).to.equal('aborted');
      await Promise.all([shows(again, 'Bob'), shows(bob, 'Anna')]);
      await again.close();
      await shows(bob, '');
    }));
});
