import { expect } from 'chai';
import type { Environment } from '../../../../src/index.ts';
import { Deferred } from '../../../../src/kit/waiting.ts';
import { OutboxLock } from '../../../../src/services/collections/local/offline/disk/outbox-lock.ts';

describe("the outbox's lock", () => {
  it('is taken from a holder that stops answering, and not before', async () => {
    let callCount = 0;
    const called = new Deferred<void>();
    // The calls come quickly, and the long timeout never ends.
    const after: Environment['after'] = (delayMs, callback) => {
      if (delayMs > 1_000) return () => {};
      if (++callCount === 30) called.reach();
      const timer = setTimeout(callback, 20);
      return () => clearTimeout(timer);
    };
    const name = `tabring/${crypto.randomUUID()}`;
    const [holder, next] = [0, 1].map(() => new OutboxLock(name, { after } as Environment));
    const held = new Deferred<void>();
    const holding = holder!.run(() => new Promise(() => held.reach()));
    const lost = holding.catch((error: Error) => error.name);
    await held.reached;
    let hasRun = false;
    const running = next!.run(async () => void (hasRun = true));
    await Promise.race([called.reached, running]);
    expect(hasRun).to.equal(false);

    holder!.close(); // Like a suspended page, it keeps its locks.
    await running;
    next!.close();
    expect([hasRun, await lost]).to.eql([true, 'AbortError']);
  });
});
