import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { long } from '../support/scale.ts';

/* Goal: a write just after a sleep has a known outcome. Method: a laptop sleeps in virtual time. */

const SLEEP_MS = 600_000;

type Story = (sim: Simulation, sleeper: Tabring, other: Tabring) => Promise<void>;

/** Runs the story when the sleeper has just woken up. The tab that joins first runs the vault's peer. */
function afterSleep({ vault = true, isFirst = false, awakeMs = 0 }, story: Story): Promise<void> {
  const latency = { type: 'uniform', minMs: 20, maxMs: 30 } as const;
  const sim = new Simulation({ seed: 1, slotCount: 4, network: { latency } });
  const join = (): Promise<Tabring> =>
    sim.join({ network: 'club', secret: 'the secret of this club', vault, mayContinue: false });

  return sim.drive(
    async () => {
      const [first, second] = [await join(), await join()];
      if (!vault) await join();
      const [sleeper, other] = isFirst ? [first, second] : [second, first];
      await sleeper.put('note', 'old');
      await sim.sleep(70_000);

      sim.pause(sleeper, SLEEP_MS);
      await sim.sleep(SLEEP_MS + awakeMs);
      await story(sim, sleeper, other);
    },
    { withinMs: 2 * SLEEP_MS },
  );
}

describe('a tab that has just woken up', () => {
  for (const vault of [true, false]) {
    for (const isFirst of [false, true]) {
      const who = `the ${isFirst ? 'first' : 'second'} tab, ${vault ? 'with' : 'without'} a vault`;
      // Each tab and each kind of network gets both calls, but not in every combination.
      const [ofPut, ofTransaction] = vault === isFirst ? [long(it), it] : [it, long(it)];

      ofPut(`commits a put (${who})`, () =>
        afterSleep({ vault, isFirst }, async (_, sleeper, other) => {
          await sleeper.put('note', 'new');
          expect(await other.get('note')).to.equal('new');
        }),
      );

      ofTransaction(`commits a transaction once (${who})`, () =>
        afterSleep({ vault, isFirst, awakeMs: 300 }, async (_, sleeper, other) => {
          await sleeper.transaction(async tx => tx.put('note', `${await tx.get<string>('note')}!`));
          expect(await other.get('note')).to.equal('old!');
        }),
      );
    }
  }

  it('keeps the order of the puts of a key across its restart', () =>
    afterSleep({}, async (sim, sleeper, other) => {
      // The keys begin one after the other, so that the restart falls between the puts of some of them.
      const type = async (at: number): Promise<unknown> => {
        await sim.sleep(200 * at);
        const puts: Promise<void>[] = [];
        for (const text of ['n', 'ne', 'new']) {
          puts.push(sleeper.put(`note ${at}`, text));
          await sim.sleep(800);
        }

        await Promise.all(puts);
        return other.get(`note ${at}`);
      };

      const notes = await Promise.all(Array.from({ length: 20 }, (_, at) => type(at)));
      expect(new Set(notes)).to.deep.equal(new Set(['new']));
    }));

  it('commits a put when its network returns only after some seconds', () =>
    afterSleep({ vault: false }, async (sim, sleeper, other) => {
      sim.partition([[sleeper.id]]);
      const put = sleeper.put('note', 'new');
      await sim.sleep(5_000);
      sim.heal();

      await put;
      expect(await other.get('note')).to.equal('new');
    }));

  it('writes nothing if it stays cut off, or if the put is aborted', () =>
    afterSleep({ vault: false }, async (sim, sleeper, other) => {
      sim.partition([[sleeper.id]]);
      const codeOf = (put: Promise<void>) => put.catch((error: { code: string }) => error.code);
      expect(await codeOf(sleeper.put('note', 'refused'))).to.equal('no-majority');

      const stop = new AbortController();
      const aborted = codeOf(sleeper.put('note', 'aborted', { signal: stop.signal }));
      await sim.sleep(100);
      stop.abort();
      sim.heal();
      await sim.sleep(30_000);

      expect(await aborted).to.equal('aborted');
      expect(await other.get('note')).to.equal('old');
    }));
});
