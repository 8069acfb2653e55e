import { expect } from 'chai';
import type { Contact } from '../../src/runtime/bootstrap/bootstrap.ts';
import { ContactFinder, type ContactFinderOptions } from '../../src/runtime/contact-finder.ts';
import type { PeerDriver } from '../../src/runtime/driver.ts';

describe('ContactFinder', () => {
  it('tries further contacts while the first ones hang, and names those', async () => {
    const { signal } = new AbortController();
    const hanging = (label: string) => ({
      label,
      page: label,
      connect: () => new Promise(() => {}),
    });
    const open = { label: 'c', page: 'c', connect: async () => ({}) };
    const after = (_delayMs: number, callback: () => void): (() => void) => {
      queueMicrotask(callback);
      return () => {};
    };
    const finder = new ContactFinder({
      clock: { now: () => 0, after },
      ended: signal,
      onTrace: () => {},
    } as unknown as ContactFinderOptions);
    const contacts = [hanging('a'), hanging('b'), open] as unknown as Contact[];
    const own = Promise.resolve({ addLink: async () => 'peer-c' } as unknown as PeerDriver);
    expect(await finder.contact(contacts, own, { signal })).to.equal(true);
    expect(finder.failedContacts).to.equal('no first contact opened with (a), (b)');
  });

  it("restarts a lonely peer only after its senior's half has continued", async () => {
    const ended = new AbortController();
    const keeper = { isAboutToContinue: true };
    const contact = { page: 'other', connect: async () => ({ close: () => {} }) };
    const peer = { keeper, ring: { state: { isAlone: true } }, lineages: { isMeeting: false } };
    let pauseCount = 0;
    const restarts: boolean[] = [];
    const after = (_delayMs: number, callback: () => void): (() => void) => {
      if (++pauseCount === 5) keeper.isAboutToContinue = false;
      queueMicrotask(callback);
      return () => {};
    };
    await new ContactFinder({
      bootstrap: { findMembers: async () => [contact] },
      clock: { now: () => 0, after },
      idleClock: { now: () => 0, after },
      random: () => 0.5,
      ended: ended.signal,
      own: () => ({ peer, isLinkedTo: () => false }),
      onOtherRing: () => void restarts.push(keeper.isAboutToContinue),
    } as unknown as ContactFinderOptions).overAlone();
    expect(restarts).to.deep.equal([false]);
  });

  /** What an isolated peer does whose neighbour answers. `outcome` is that of the link that it gets. */
  async function stepsOfIsolated(
    outcome: 'returns' | 'stays isolated' | 'is refused' | 'uses its half',
  ): Promise<string[]> {
    const steps: string[] = [];
    const contact = { connect: async () => ({ close: () => steps.push('closes') }) };
    const state = { standing: 'isolated', isAlone: false };
    const keeper = { isAboutToContinue: outcome === 'uses its half' };
    let isLinked = false;
    const after = (delayMs: number, callback: () => void): (() => void) => {
      if (isLinked && outcome === 'returns') state.standing = 'member'; // Its return takes some messages.
      if (state.isAlone) keeper.isAboutToContinue = false;
      const timer = setTimeout(callback, delayMs / 1_000);
      return () => clearTimeout(timer);
    };
    const addLink = async (): Promise<void> => {
      steps.push('greets');
      if (outcome === 'is refused') throw new Error('the link ended before the greeting arrived');
      isLinked = true;
    };
    const step = (): void => {
      if (state.standing !== 'isolated') return;
      steps.push('acts alone');
      Object.assign(state, { standing: 'member', isAlone: true });
    };
    await new ContactFinder({
      bootstrap: { findMembers: async () => [contact], setMember: () => {} },
      clock: { now: () => 0, after },
      ended: new AbortController().signal,
      own: () => ({ peer: { ring: { state }, keeper }, step, addLink }),
      rescuing: () => null,
      onOtherRing: () => steps.push('restarts'),
    } as unknown as ContactFinderOptions).onIsolated();
    return steps;
  }

  it('gives an isolated peer the link of its first contact, and restarts it only if it does not return', async () => {
    expect(await stepsOfIsolated('returns')).to.eql(['greets']);
    expect(await stepsOfIsolated('stays isolated')).to.eql(['greets', 'restarts']);
  });

  it('lets an isolated senior act alone until it has used its half', async () => {
    expect(await stepsOfIsolated('uses its half')).to.eql(['greets', 'acts alone', 'restarts']);
  });

  it('does not restart an isolated peer for a page that refuses its link', async () => {
    expect(await stepsOfIsolated('is refused')).to.eql(['greets', 'greets', 'acts alone']);
  });
});
