import { expect } from 'chai';
import { live, outbox } from '../../../../src/services/collections/index.ts';
import { FULL, rotaOf } from '../rules/rota.ts';
import { MODES, Site } from '../versions/site.ts';

const [PEER, OFFLINE_PEER] = MODES;

describe('a pending action', () => {
  it('shows why it fails on the local rows, and is still sent', () =>
    Site.run(OFFLINE_PEER, async site => {
      const office = rotaOf(site.office);
      await office.shifts.insert({ id: 'bar', places: 1 });
      await office.signups.insert({ id: 'ann', shift: 'bar' });
      const page = await site.load();
      const { shifts, signups, calls } = rotaOf(page, { offline: true });
      await Promise.all([shifts.localRows(), signups.localRows()]);
      await site.disconnect();

      await signups.insert({ id: 'bob', shift: 'bar' });
      await calls.swap(['ann', 'cem']).saved;
      await shifts.insert({ id: 'gate', places: 1 });
      const { state } = outbox(page);
      const errors = state.pending.map(({ localError }) => localError);
      expect(errors.map(error => error?.message)).to.deep.equal([
        FULL,
        'One of them has left',
        undefined,
      ]);
      expect(errors[0]?.check).to.include({ name: 'places', id: 'bob' });
      expect(outbox(page).state.pending).to.equal(state.pending);
      expect(await signups.get('bob'), 'a check only warns').to.include({ shift: 'bar' });

      await office.shifts.update('bar', { places: 3 });
      await office.signups.insert({ id: 'cem', shift: 'bar' });
      site.sim.heal();
      await site.until(() => outbox(page).state.pending.length === 0, 60_000);
      expect(outbox(page).state.rejected).to.deep.equal([]);
      expect(await office.signups.where({}).count()).to.equal(3);
    }));

  it('loses its error when the edit in its way is cancelled', () =>
    Site.run(OFFLINE_PEER, async site => {
      await rotaOf(site.office).shifts.insert({ id: 'bar', places: 1 });
      const page = await site.load();
      const { shifts, signups } = rotaOf(page, { offline: true });
      await Promise.all([shifts.localRows(), signups.localRows()]);
      await site.disconnect();

      for (const id of ['ann', 'bob']) await signups.insert({ id, shift: 'bar' });
      const [first, second] = outbox(page).state.pending;
      expect(second!.localError).to.include({ code: 'check-failed' });
      await outbox(page).cancel(first!.id);
      await site.until(() => outbox(page).state.pending.every(one => !one.localError));
    }));

  for (const mode of [PEER, OFFLINE_PEER]) {
    it(`has its rows marked for a live function of ${mode.name}`, () =>
      Site.run(mode, async site => {
        const office = rotaOf(site.office);
        await office.shifts.insert({ id: 'bar', places: 2 });
        await office.signups.insert({ id: 'ann', shift: 'bar' });
        const page = await site.load();
        const { signups } = rotaOf(page, { offline: mode.offline });

        const shown: string[] = [];
        const list = live(page, async tx => {
          const query = signups.in(tx).where({ shift: 'bar' });
          const [rows, pending] = await Promise.all([query.all(), query.pending()]);
          return rows.map(({ id }) => (pending.has(id) ? `(${id})` : id)).join();
        });
        list.subscribe(({ value }) => void (value && shown.push(value)));
        await site.until(() => shown.length > 0);

        await signups.insert({ id: 'bob', shift: 'bar' });
        await site.until(() => shown.at(-1) === 'ann,bob');
        expect(shown).to.deep.equal(['ann', 'ann,(bob)', 'ann,bob']);
      }));
  }
});
