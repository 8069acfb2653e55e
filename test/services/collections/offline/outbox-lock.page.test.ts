import { expect } from 'chai';
import type { Environment } from '../../../../src/index.ts';
import { Deferred } from '../../../../src/kit/waiting.ts';
import { OutboxLock } from '../../../../src/services/collections/local/offline/disk/outbox-lock.ts';

const never: Environment['after'] = () => () => {};

describe("the outbox's lock", () => {
  it('is taken from a holder that stops answering, and not before', async () => {
    let [callCount, isAnswering, callAgain] = [0, true, (): void => {}];
    const called = new Deferred<void>();
    // While the holder answers, each call waits for the last answer, however slow. The long timeout never ends.
    const after: Environment['after'] = (delayMs, callback) => {
      if (delayMs > 1_000) return () => {};
      if (++callCount === 30) called.reach();
      if (callCount === 1 || !isAnswering) setTimeout(callback);
      else callAgain = callback;
      return () => {};
    };
    const name = `tabring/${crypto.randomUUID()}`;
    const holder = new OutboxLock(name, { after: never } as Environment);
    const next = new OutboxLock(name, { after } as Environment);
    const answers = new BroadcastChannel(`${name}/holder`);
    answers.onmessage = ({ data }) => data === 'pong' && callAgain();
    const held = new Deferred<void>();
    const holding = holder.run(() => new Promise(() => held.reach()));
    const lost = holding.catch((error: Error) => error.name);
    await held.reached;
    let hasRun = false;
    const running = next.run(async () => void (hasRun = true));
    await Promise.race([called.reached, running]);
    expect(hasRun).to.equal(false);

    holder.close(); // Like a suspended page, it keeps its locks.
    answers.close();
    isAnswering = false;
    callAgain();
    await running;
    next.close();
    expect([hasRun, await lost]).to.eql([true, 'AbortError']);
  });

  for (const [userAgent, expected] of [
    ['Linux', 11],
    ['Android', 2],
  ] as const) {
    it(`is taken after ${expected} unanswered calls by a visible page on ${userAgent}`, async () => {
      let callCount = 0;
      const after: Environment['after'] = (delayMs, callback) => {
        if (delayMs <= 1_000) setTimeout(() => (++callCount, callback()));
        return () => {};
      };
      const name = `tabring/${crypto.randomUUID()}`;
      const holder = new OutboxLock(name, { after: never } as Environment);
      const next = new OutboxLock(name, { after } as Environment);
      const held = new Deferred<void>();
      const lost = holder.run(() => new Promise(() => held.reach())).catch(() => {});
      await held.reached;
      holder.close();
      Object.defineProperty(navigator, 'userAgent', { value: userAgent, configurable: true });
      await next.run(() => lost).finally(() => Reflect.deleteProperty(navigator, 'userAgent'));
      next.close();
      expect(callCount).to.equal(expected);
    });
  }
});
