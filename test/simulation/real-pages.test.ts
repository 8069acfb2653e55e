// The simulator is no kinder to a page than a browser is.
import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { actions, collection, outbox } from '../../src/services/collections/index.ts';
import { inHome, HOME } from '../runtime/vault/home.ts';

const notesOf = (ring: Tabring) => collection(ring, 'notes', { offline: true });
const idsOf = async (ring: Tabring) => (await notesOf(ring).localRows()).map(({ id }) => id);

describe('a simulated page', () => {
  it(
    'has a monotonic clock that begins at zero, and a wall clock that goes on',
    inHome(async home => {
      const first = await home.open();
      await home.night(first);
      const [startMs, { environment }] = [home.sim.nowMs, await home.open({}, first)];
      expect(environment.now()).to.be.closeTo(home.sim.nowMs - startMs, 0.01);
      expect(environment.wallMs()).to.be.closeTo(home.wallMs, 1);
    }),
  );

  it(
    'starts before it has reached anybody, with hasEarlyJoins',
    inHome(
      async home => {
        const first = await home.open();
        await notesOf(first).insert({ id: 'a' });
        await outbox(first).flush();
        await home.night(first);
        home.sim.vault.cutOff.add(first.id);
        const [startMs, ring] = [home.sim.nowMs, await home.open({}, first)];
        expect([ring.status, home.sim.nowMs]).to.eql(['joining', startMs]);
        await notesOf(ring).insert({ id: 'b' });
        expect(await idsOf(ring)).to.eql(['a', 'b']);
        home.sim.vault.cutOff.clear();
        await outbox(ring).flush();
        await home.night(ring);
        expect(await idsOf(await home.open())).to.eql(['a', 'b']);
      },
      { hasEarlyJoins: true },
    ),
  );

  it(
    'starts with its offline rows while the signaling server is stopped',
    inHome(async ({ sim }) => {
      const options = { network: 'plain' };
      await sim.join(options);
      const first = await sim.join(options);
      await notesOf(first).insert({ id: 'a' });
      await outbox(first).flush();
      sim.stopSignaling();
      expect(await idsOf(await sim.reload(first))).to.eql(['a']);
    }),
  );

  for (const how of ['crashes', 'is suspended'] as const) {
    it(
      `commits the edit of another tab of its browser once, when that tab ${how} in mid-commit`,
      inHome(async ({ sim }) => {
        const host = await sim.join(HOME);
        const [one, other] = [
          await sim.join(HOME, { browser: 'b' }),
          await sim.join(HOME, { browser: 'b' }),
        ];
        const [{ count }] = [one, other].map(ring =>
          actions(ring, 'tally', {
            count: async tx => tx.put('n', Number((await tx.get('n')) ?? 0) + 1),
          }),
        );
        await Promise.all([one, other].map(ring => outbox(ring).flush()));
        await sim.sleep(5_000);
        await count().saved;
        await sim.sleep(10);
        expect(outbox(other).state.pending).to.have.length(1);
        if (how === 'crashes') sim.crash(one);
        else sim.pause(one, 60_000);
        await sim.sleep(30_000);
        expect(outbox(other).state.pending).to.eql([]);
        await sim.sleep(60_000);
        expect(await host.get('n')).to.equal(1);
      }),
    );
  }
});
