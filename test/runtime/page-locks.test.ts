import { expect } from 'chai';
import { heldLocks, waitForLock } from '../../src/runtime/page-locks.ts';

/** One lock whose holder Chromium has dropped: its queue moves only when a request is withdrawn. */
function stuckLocks(): LockManager {
  const pending = new Set<{ name: string; grant(): void }>();
  const held: { name: string }[] = [];
  const request = (name: string, { signal }: LockOptions, work: () => unknown) =>
    new Promise((resolve, reject) => {
      const waiter = { name, grant: () => resolve(work()) };
      pending.add(waiter);
      signal?.addEventListener('abort', () => {
        pending.delete(waiter);
        reject(signal.reason);
        const [first] = pending;
        pending.delete(first!);
        held.push({ name });
        first!.grant();
      });
    });
  return {
    request,
    query: async () => ({ held: [...held], pending: [...pending] }),
  } as unknown as LockManager;
}

describe('a Web Lock with waiters and no holder', () => {
  it('is granted to a page that only waits', async () => {
    expect(await waitForLock(stuckLocks(), 'tabring:a', {}, () => 'granted')).to.equal('granted');
  });

  it('is granted to a tab of an earlier release when this page lists the locks', async () => {
    const locks = stuckLocks();
    const waiting = locks.request('tabring:a', {}, () => 'granted');
    expect(await heldLocks(locks)).to.deep.equal([{ name: 'tabring:a' }]);
    expect(await waiting).to.equal('granted');
  });
});
