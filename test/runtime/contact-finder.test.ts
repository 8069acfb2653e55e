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
      ended: ended.signal,
      own: () => ({ peer, mendLinkTo: async () => false }),
      onRestart: () => void restarts.push(keeper.isAboutToContinue),
    } as unknown as ContactFinderOptions).overAlone();
    expect(restarts).to.deep.equal([false]);
  });

  it('restarts an isolated peer whose neighbour answers, unless a tunnel brings it back', async () => {
    const isRestarted = async (hasTunnel: boolean): Promise<boolean> => {
      const contact = { page: 'other', connect: async () => ({ close: () => {} }) };
      const state = { standing: 'isolated' };
      let [isLinked, restartCount] = [false, 0];
      const after = (delayMs: number, callback: () => void): (() => void) => {
        if (isLinked) state.standing = 'member'; // Its return takes some messages.
        const timer = setTimeout(callback, delayMs / 1_000);
        return () => clearTimeout(timer);
      };
      const mendLinkTo = async (): Promise<boolean> => (isLinked = hasTunnel);
      await new ContactFinder({
        bootstrap: { findMembers: async () => [contact], setMember: () => {} },
        clock: { now: () => 0, after },
        ended: new AbortController().signal,
        own: () => ({ peer: { ring: { state } }, step: () => {}, mendLinkTo }),
        rescuing: () => null,
        onRestart: () => void restartCount++,
      } as unknown as ContactFinderOptions).onIsolated();
      return restartCount > 0;
    };
    expect([await isRestarted(false), await isRestarted(true)]).to.deep.equal([true, false]);
  });
});
