import { expect } from 'chai';
import type { ObjectsError } from '../../../../src/services/objects/index.ts';
import {
  codeOf,
  errorOf,
  Log,
  LOG,
  loseReplyTo,
  scenario,
  type Tab,
  type Scenario,
} from './world.ts';

/*
 * Goal: a call does not run twice after the object has lost its record of it. Method: the caller
 * sleeps between the commit and the reply, and retries when the record is gone.
 */

const HOUR_MS = 3_600_000;
const SLEEP_MS = 15_000;

/** Sets the date of all tabs forward: an hour of heartbeats would take long to simulate. */
function skipTime(tabs: readonly Tab[], skippedMs: number): void {
  for (const { ring } of tabs) {
    const { wallMs } = ring.environment;
    ring.environment.wallMs = () => wallMs() + skippedMs;
  }
}

/** Resolves when the caller has fallen asleep, with a call of "a" that is committed but not answered. */
async function sleepAfterCommit(
  { sim }: Scenario,
  host: Tab,
  caller: Tab,
): Promise<{ readonly call: Promise<number> }> {
  const isAsleep = new Promise<void>(resolve => loseReplyTo(host, 'a', resolve));
  const call = caller.space.with(LOG, { timeoutMs: 120_000 }).add('a');
  await isAsleep;
  sim.pause(caller.ring, SLEEP_MS);
  return { call };
}

describe('a caller that sleeps until its row is removed', () => {
  it('gets outcome-unknown for a call under way, and the calls behind it do not run', () =>
    scenario(async world => {
      const tabs = await world.openFour('member');
      const [host, caller, other] = tabs;
      const { call } = await sleepAfterCommit(world, host, caller);
      const behind = codeOf(caller.space.with(LOG, { timeoutMs: 120_000 }).add('behind'));
      skipTime(tabs, 2 * HOUR_MS);
      await other.log.add('b');
      await other.log.add('c');

      const error = (await errorOf(call)) as ObjectsError;
      expect(error.code).to.equal('outcome-unknown');
      expect(await error.settled).to.deep.equal({ status: 'unknown' });
      expect(await behind).to.equal('not-run');
      expect(await caller.log.add('d')).to.equal(5);
      expect(await other.log.words()).to.deep.equal(['first', 'a', 'b', 'c', 'd']);
    }));

  it('notices nothing if it had no call under way', () =>
    scenario(async world => {
      const tabs = await world.openFour('member');
      const [, caller, other] = tabs;
      await caller.log.add('a');
      skipTime(tabs, 2 * HOUR_MS);
      await other.log.add('b');
      await other.log.add('c');
      expect(await caller.log.add('d')).to.equal(5);
    }));
});

describe('an object that is deleted under a retry', () => {
  it('answers a call that has run and refuses one that has not; neither reaches its successor', () =>
    scenario(async world => {
      const [host, caller, late, other] = await world.openFour();
      const ticket = await other.space.ticket(LOG);
      await late.log.add('known');
      const { call } = await sleepAfterCommit(world, host, caller);
      // The request of a second caller is delayed until after the deletion, and must be repeated.
      const remove = late.ring.intercept({
        async request({ payload }, next) {
          if (!JSON.stringify(payload).includes('delayed')) return next();
          remove();
          await other.space.delete(LOG);
          await other.log.add('reborn');
          await next();
          throw new Error('the answer is lost');
        },
      });

      expect(await codeOf(late.log.add('delayed'))).to.equal('deleted');
      expect(await call).to.equal(3);
      expect(await codeOf(caller.space.take(Log, ticket).add('by ticket'))).to.equal('deleted');
      expect(await codeOf(caller.space.take(Log, ticket).words())).to.equal('deleted');
      expect(await caller.log.add('by name')).to.equal(2);
      expect(await host.log.words()).to.deep.equal(['reborn', 'by name']);
    }));
});
