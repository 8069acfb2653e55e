import { expect } from 'chai';
import { ContactFinder, type ContactFinderOptions } from '../../src/runtime/contact-finder.ts';

describe('ContactFinder', () => {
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
      own: () => ({ peer }),
      onRestart: () => void restarts.push(keeper.isAboutToContinue),
    } as unknown as ContactFinderOptions).overAlone();
    expect(restarts).to.deep.equal([false]);
  });
});
