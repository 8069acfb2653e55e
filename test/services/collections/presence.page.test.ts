import { expect } from 'chai';
import { Presence } from '../../../src/services/collections/index.ts';
import { Tabring, TabringError, type PeerId, type SendOptions } from '../../../src/index.ts';
import { codeOf, until } from './tasks.ts';

interface Person {
  readonly name: string;
}

/** Peers of one network in this page, each with its own presence. */
describe('the presence of others', () => {
  const rings: Tabring[] = [];
  const stops: (() => void)[] = [];
  let network = '';

  beforeEach(() => {
    network = `presence-${crypto.randomUUID()}`;
  });

  afterEach(async () => {
    for (const stop of stops.splice(0)) stop();
    await Promise.all(rings.splice(0).map(ring => ring.leave({ timeoutMs: 2_000 })));
  });

  async function open(name: string, room = 'room'): Promise<Presence<Person>> {
    const ring = await Tabring.join({ network, store: 'memory' });
    rings.push(ring);
    return new Presence<Person>(ring, room, { name });
  }

  /** Is there until the end of the test, or what it returns is called. */
  function enter(presence: Presence<Person>): () => void {
    const stop = presence.listen(() => {});
    stops.push(stop);
    return stop;
  }

  const namesOf = ({ others }: Presence<Person>): string =>
    others
      .map(({ state }) => state.name)
      .toSorted()
      .join();

  const shows = (presence: Presence<Person>, names: string): Promise<void> =>
    until(
      () => namesOf(presence) === names,
      () => `not “${names}” but “${namesOf(presence)}”`,
    );

  it('tells who comes, changes and goes', async () => {
    const [ann, bob, cleo] = [await open('Ann'), await open('Bob'), await open('Cleo')];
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
  });

  it('forgets soon who goes without a word', async () => {
    const [ann, bob] = [await open('Ann'), await open('Bob')];
    enter(ann);
    enter(bob);
    await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
    await rings.pop()?.leave(); // Its presence never learns of it.
    await shows(ann, '');
  });

  it('shows where pointers are, and the last place for certain', async () => {
    const [ann, bob] = [await open('Ann'), await open('Bob')];
    const messages: unknown[] = [];
    rings[1]?.on('message', ({ payload }) => messages.push(payload));
    enter(ann);
    const seen: number[] = [];
    stops.push(bob.listen(() => seen.push(bob.others[0]?.pointer?.x ?? -1)));
    await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
    for (let x = 0; x <= 200; x++) {
      ann.point({ x, y: 1 });
      if (x % 10 === 0) await new Promise(resolve => setTimeout(resolve, 5));
    }
    await until(
      () => seen.at(-1) === 200,
      () => `the pointer stopped at ${seen.at(-1)}`,
    );
    expect(seen, 'fewer than were given').to.have.length.below(30);
    expect(seen).to.deep.equal(seen.toSorted((a, b) => a - b));
    ann.point(null);
    await until(
      () => bob.others[0]?.pointer === null,
      () => 'the pointer is still there',
    );
    expect(messages, 'the application sees none of it').to.deep.equal([]);
  });

  it('shows pointers by the usual way where there is no direct link, one at a time', async () => {
    const [ann, bob] = [await open('Ann'), await open('Bob')];
    const ring = rings[0]!;
    const send = ring.send.bind(ring);
    let openCount = 0;
    let openCountMax = 0;
    ring.send = async (peer: PeerId, payload: unknown, options?: SendOptions): Promise<void> => {
      if (options?.channel) throw new TabringError('unreachable', 'there is no link to that peer');
      openCountMax = Math.max(openCountMax, ++openCount);
      await new Promise(resolve => setTimeout(resolve, 400));
      await send(peer, payload as string, options);
      openCount -= 1;
    };
    enter(ann);
    const seen: number[] = [];
    stops.push(bob.listen(() => seen.push(bob.others[0]?.pointer?.x ?? -1)));
    await Promise.all([shows(ann, 'Bob'), shows(bob, 'Ann')]);
    for (let x = 0; x <= 60; x++) {
      ann.point({ x, y: 1 });
      await new Promise(resolve => setTimeout(resolve, 20));
    }
    expect(seen.at(-1), 'while it moves').to.be.above(0);
    // One, and those that confirm where it has rested when this page had no time to move it.
    expect(openCountMax).to.be.below(5);
    await until(
      () => seen.at(-1) === 60,
      () => `the pointer stopped at ${seen.at(-1)}`,
    );
  });

  it('keeps rooms apart, and what listens to one tab together', async () => {
    const [ann, bob] = [await open('Ann'), await open('Bob', 'other')];
    const [ring] = rings;
    const second = new Presence<Person>(ring!, 'other', { name: 'Ann too' });
    enter(ann);
    const leave = enter(ann);
    enter(second);
    enter(bob);
    await Promise.all([shows(second, 'Bob'), shows(bob, 'Ann too')]);
    leave();
    leave(); // Once more does no harm.
    expect(namesOf(ann)).to.equal('');
    bob.point({ x: 1, y: 2 });
    await until(
      () => second.others[0]?.pointer?.y === 2,
      () => 'no pointer',
    );
    expect(ann.others).to.deep.equal([]);
  });

  it('is not announced by listeners that come and go at once', async () => {
    const [ann, bob] = [await open('Ann'), await open('Bob')];
    enter(ann);
    const seen = new Set<string>();
    stops.push(ann.listen(() => seen.add(namesOf(ann))));
    enter(bob)(); // As React's StrictMode does.
    enter(bob);
    await shows(ann, 'Bob');
    await shows(bob, 'Ann');
    expect([...seen]).to.deep.equal(['Bob']);
  });

  it('refuses what makes none', async () => {
    const ann = await open('Ann');
    const [ring] = rings;
    const broken: readonly (() => unknown)[] = [
      () => new Presence({} as Tabring, 'room', 1),
      () => new Presence(ring!, '', 1),
      () => new Presence(ring!, 'x'.repeat(51), 1),
      () => ann.listen(null as unknown as () => void),
    ];
    for (const make of broken) {
      expect(await codeOf(make), String(make)).to.equal('invalid-argument');
    }
    enter(ann);
    const again = new Presence<Person>(ring!, 'room', { name: 'Ann' });
    expect(() => again.listen(() => {})).to.throw(Error, 'already');
  });
});
