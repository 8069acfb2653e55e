import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { codeOf } from '../tasks.ts';
import { Household } from './household.ts';
import { JOIN, type SimulatedBrowser } from './simulated-browser.ts';
import { openApp, type App } from './storm/app.ts';

const AFRESH = { mayFound: 'always' } as const;

const entriesOf = async (app: App, options = {}): Promise<string> =>
  (await app.ledgers.where({}).all(options)).flatMap(({ entries }) => entries).join();

const rejectionsOf = (app: App) => app.outbox.state.rejected.map(({ error }) => error.code);

const withManyFounders = (story: (household: Household) => Promise<void>): Promise<void> =>
  Household.run(story, { hasManyFounders: true });

/** The action is committed in the ring, but the browser's disk still lists it. */
async function commitUnnoticed(
  household: Household,
  browser: SimulatedBrowser,
  ring: Tabring,
): Promise<void> {
  const app = openApp(ring);
  await app.calls.append({ who: 'ann', token: 'first' }).committed;
  const sending = household.untilSending(browser);
  app.calls.append({ who: 'ann', token: 'doubtful' });
  await sending;
  await household.sim.sleep(1_000);
  expect([await entriesOf(app), app.outbox.state.pending.length]).to.deep.equal([
    'first,doubtful',
    1,
  ]);
  browser.close(ring);
  browser.isFull = false;
}

describe('the outbox in several lineages', () => {
  it('waits in a network that has begun anew, and commits once after the merge', () =>
    withManyFounders(async household => {
      const { sim } = household;
      const host = await sim.join({ ...JOIN, role: 'always-on' });
      const [browser, guest] = await household.open('ann', { role: 'guest' });
      await commitUnnoticed(household, browser, guest);
      sim.close(host);
      sim.abandon(sim.tabOf(guest)); // The browser has lost the peer's store, but not the outbox.
      const ann = openApp(await browser.open(undefined, AFRESH));
      const { committed } = ann.calls.append({ who: 'ann', token: 'next' });
      await household.until(() => ann.outbox.state.status === 'other-network');
      expect(await entriesOf(ann, { optimistic: true })).to.equal('first,doubtful,next');
      await sim.reload(host);
      await committed;
      expect([await entriesOf(ann), ann.outbox.state.rejected]).to.deep.equal([
        'first,doubtful,next',
        [],
      ]);
    }));

  it('continues in a new network by decision, without the action that may have been committed', () =>
    Household.withHost(async (household, host) => {
      const [browser, guest] = await household.open('ann', { role: 'guest' });
      await commitUnnoticed(household, browser, guest);
      household.sim.close(host);
      household.sim.abandon(household.sim.tabOf(guest));
      const ann = openApp(await browser.open(undefined, AFRESH));
      const { committed } = ann.calls.append({ who: 'ann', token: 'next' });
      await household.until(() => ann.outbox.state.status === 'other-network');
      await ann.outbox.continueHere();
      await committed;
      expect(await entriesOf(ann)).to.equal('next');
      expect(rejectionsOf(ann)).to.deep.equal(['outcome-unknown']);
    }));

  it('finds its commit and its rows when its own network gives way to an older one', () =>
    withManyFounders(async household => {
      const { sim } = household;
      const older = await sim.join(JOIN);
      await openApp(older).calls.append({ who: 'bob', token: 'older' }).committed;
      sim.close(older);
      await sim.sleep(5_000);
      const [browser, first] = await household.open('ann', AFRESH);
      const younger = first.lineage.id;
      await commitUnnoticed(household, browser, first);
      await sim.reload(older);
      const ring = await browser.open(first);
      await household.until(() => ring.lineage.id !== younger);
      const ann = openApp(ring);
      await ann.calls.append({ who: 'ann', token: 'next' }).committed;
      expect(await entriesOf(ann)).to.equal('first,doubtful,next,older');
    }));

  it('rejects a saved action whose unique value a merged row has', () =>
    withManyFounders(async household => {
      const { sim } = household;
      const host = await sim.join({ ...JOIN, role: 'always-on' });
      const [browser, guest] = await household.open('ann', { role: 'guest' });
      const before = openApp(guest);
      await before.notes.insert({ id: 'first' });
      await before.outbox.flush();
      sim.close(host);
      await before.notes.insert({ id: 'ann', slug: 'attic' });
      browser.close(guest);
      await sim.sleep(5_000);
      const bob = await sim.join({ ...JOIN, ...AFRESH });
      const { notes, outbox } = openApp(bob);
      await notes.insert({ id: 'bob', slug: 'attic' });
      await outbox.flush();
      const apart = bob.lineage.id;
      sim.close(bob);
      // Bob's tab returns without the collection, so no tab takes his row over.
      const moving = await sim.reload(bob);
      await sim.reload(host);
      await household.until(() => moving.lineage.id !== apart);
      const ann = openApp(await browser.open(guest));
      await ann.outbox.flush();
      expect(rejectionsOf(ann)).to.deep.equal(['duplicate']);
      expect(await ann.notes.get('bob')).to.deep.equal({ id: 'bob', slug: 'attic' });
    }));

  it('sends its actions to a network that continues without a majority, and they survive the reunion', () =>
    Household.withHost(async (household, host) => {
      const { sim } = household;
      const [, ring] = await household.open('ann', { mayContinue: true });
      const ann = openApp(ring);
      await ann.calls.append({ who: 'ann', token: 'first' }).committed;
      await sim.sleep(8_000);
      household.cut(ring);
      const { committed } = ann.calls.append({ who: 'ann', token: 'apart' });
      await household.until(() => ring.missing?.canContinue === true);
      await ring.continueWithout();
      expect(await codeOf(committed)).to.equal('no error');
      expect(ring.lineage.isContinuation).to.equal(true);
      sim.heal();
      await household.until(() => ring.lineage.id === host.lineage.id);
      await ann.calls.append({ who: 'ann', token: 'next' }).committed;
      expect(await entriesOf(ann)).to.equal('first,apart,next');
    }));
});
