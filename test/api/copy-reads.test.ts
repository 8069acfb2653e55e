import { expect } from 'chai';
import type { Tabring, Transaction } from '../../src/index.ts';
import type { SimulationOptions } from '../../src/simulation/index.ts';
import { codeOf } from '../support/errors.ts';
import { olderCores } from '../support/older-core.ts';
import { long } from '../support/scale.ts';
import { NETWORK, withRings } from '../support/world.ts';
import { inPlace, PLACES } from './places.ts';

const keysIn = async (tx: Transaction, range = {}): Promise<string> =>
  (await tx.partition('rows').range(range)).entries.map(([key]) => key).join();

const increment = (ring: Tabring, onRun = (): unknown => null): Promise<void> =>
  ring.transaction(async tx => {
    onRun();
    tx.put('count', ((await tx.get<number>('count')) ?? 0) + 1);
  });

const withPayload = <Message extends { payload: object }>(message: Message, fields: object) => ({
  ...message,
  payload: { ...message.payload, ...fields },
});

for (const place of PLACES) {
  describe(`a transaction at the ${place}`, () => {
    it('reads keys and ranges without a round trip', () =>
      inPlace(place, async ({ ring, other, settle, tripsOf }) => {
        await Promise.all([other.put('a', 'b'), other.put('b', 'rows')]);
        await other.partition('rows').put('x', 1);
        await settle();
        const work = async (tx: Transaction): Promise<void> => {
          const name = await tx.get<string>((await tx.get<string>('a'))!);
          const { entries } = await tx.partition(name!).range();
          tx.put('found', [entries.length, (await tx.get('absent')) ?? null]);
        };
        expect(await tripsOf(() => ring.transaction(work))).to.equal(1);
        expect(await other.get('found')).to.deep.equal([1, null]);
      }));

    it('sees the commits of its own tab at once', () =>
      inPlace(place, async ({ ring, other, settle, tripsOf }) => {
        for (const key of ['a', 'b', 'c']) await other.partition('rows').put(key, 1);
        await settle();
        const seen: string[] = [];
        const step = (range: object, write: (tx: Transaction) => void) => () =>
          ring.transaction(async tx => {
            seen.push(await keysIn(tx, range));
            write(tx);
          });
        const calls = [
          () => ring.put('count', 10),
          ...Array.from({ length: 5 }, () => () => increment(ring)),
          step({}, tx => tx.partition('rows').delete('a')),
          step({ limit: 1 }, tx => tx.partition('rows').delete('b')),
          step({ limit: 1 }, tx => tx.partition('rows').put('a', 2)),
          () => ring.transaction(tx => tx.partition('rows').insertAll([['d', 1]])),
          step({ reverse: true }, tx => tx.put('end', 1)),
        ];
        for (const call of calls) expect(await tripsOf(call), seen.join(' ')).to.equal(1);
        expect(seen).to.deep.equal(['a,b,c', 'b', 'c', 'd,c,a']);
        expect(await other.get('count')).to.equal(15);
      }));
  });
}

for (const place of ['standby', 'sibling of a standby'] as const) {
  describe(`a transaction at the ${place}, whose copy is behind,`, () => {
    const ends: Record<string, (tx: Transaction, found: string) => unknown> = {
      'only reads': () => undefined,
      'reads another key': tx => tx.get('other'),
      writes: (tx, found) => tx.put('other', found),
      'inserts a batch': (tx, found) => tx.partition('batch').insertAll([[found, 1]]),
      throws: (tx, found) => found === 'old' && tx.abort(new Error('old')),
    };
    const reads: Record<string, (tx: Transaction, name: string) => Promise<string>> = {
      key: async (tx, name) => (await tx.partition(name).get<string>('changed'))!,
      'deleted key': async (tx, name) => (await tx.partition(name).get<string>('old')) ?? 'new',
      'new key': async (tx, name) => (await tx.partition(name).get<string>('new')) ?? 'old',
      range: async (tx, name) => (await tx.partition(name).range({ from: 'd' })).entries[0]![0],
    };
    it('runs once more, with the current data', () =>
      inPlace(place, async ({ ring, other, settle }) => {
        for (const [readName, read] of Object.entries(reads)) {
          for (const [endName, end] of Object.entries(ends)) {
            const name = `${readName}, ${endName}`;
            const write = (now: string, before: string): Promise<void> =>
              other.transaction(tx => {
                for (const key of ['changed', now]) tx.partition(name).put(key, now);
                tx.partition(name).delete(before);
              });
            await write('old', 'unused');
            await settle();
            await write('new', 'old');
            const seen: string[] = [];
            await ring.transaction(async tx => {
              seen.push(await read(tx, name));
              await end(tx, seen.at(-1) === 'old' ? 'old' : name);
            });
            expect(seen, name).to.deep.equal(['old', 'new']);
          }
        }
      }));

    const declare = place === 'standby' ? it : long(it);

    declare('avoids the copy while another tab keeps writing the key, and no longer', () =>
      inPlace(place, async ({ ring, other, tripsOf }) => {
        let runCount = 0;
        for (let i = 0; i < 10; i++) {
          await increment(other);
          await increment(ring, () => runCount++);
        }
        expect(runCount).to.equal(11);
        await increment(ring);
        expect(await tripsOf(() => increment(ring))).to.equal(1);
        expect(await other.get('count')).to.equal(22);
      }),
    );

    declare('avoids the copy while another tab keeps writing the range', () =>
      inPlace(place, async ({ ring, other }) => {
        let runCount = 0;
        for (let i = 0; i < 10; i++) {
          await other.partition('rows').put(`row ${i}`, i);
          await ring.transaction(async tx => {
            runCount += 1;
            tx.put('keys', await keysIn(tx));
          });
        }
        expect(runCount).to.equal(11);
      }),
    );

    it('does not delay a read of a range outside a transaction', () =>
      inPlace(place, async ({ ring, other, tripsOf }) => {
        await other.partition('rows').put('a', 1);
        expect(await tripsOf(() => ring.partition('rows').range())).to.equal(1);
      }));

    it('uses what its tab has just read from a majority', () =>
      inPlace(place, async ({ ring, other, tripsOf }) => {
        await other.put('count', 1);
        await ring.get('count');
        expect(await tripsOf(() => increment(ring))).to.equal(1);
      }));
  });
}

describe('a transaction that may read a copy', () => {
  it('confirms a single range without a lock', () =>
    inPlace('standby', async ({ sim, ring, other, settle, tripsOf }) => {
      await other.partition('rows').put('a', 1);
      await settle();
      let prepareCount = 0;
      sim.onSend.push((_, message) => {
        if ('payload' in message && message.payload.type === 'transaction.prepare') prepareCount++;
      });
      expect(await tripsOf(() => ring.transaction(keysIn))).to.equal(1);
      expect(prepareCount).to.equal(0);
    }));

  it('wastes one attempt at most on deletions that only the owners have forgotten', () => {
    let isDeaf = false;
    // Without the floors, the copy does not learn which deletions are forgotten.
    const tamper: SimulationOptions['tamper'] = (_from, _to, message) => {
      if (!isDeaf || message.type !== 'route.answer') return message;
      const { payload } = message;
      return payload.type === 'standby.followOk' ? withPayload(message, { floors: [] }) : message;
    };
    return inPlace(
      'standby',
      async ({ sim, ring, other }) => {
        isDeaf = true;
        for (let i = 0; i < 5; i++) await other.partition('rows').put('gone', i);
        await other.partition('rows').delete('gone');
        const slots = () => [...sim.tabOf(other).peer!.keeper!.slots()];
        while (!slots().some(({ collected }) => collected > 0)) await sim.sleep(10_000);
        let runCount = 0;
        for (const key of ['a', 'b', 'gone']) {
          await ring.transaction(async tx => {
            runCount += 1;
            tx.partition('rows').put(key, (await tx.partition('rows').get(key)) ?? 'absent');
          });
          expect(await other.partition('rows').get(key)).to.equal('absent');
        }
        expect(runCount).to.equal(4);
      },
      { tamper },
    );
  });

  it('fails with nothing written when its browser is cut off', () =>
    inPlace('standby', async ({ sim, ring }) => {
      sim.partition([[ring.id]]);
      await sim.sleep(4_000);
      expect(await codeOf(() => increment(ring))).to.equal('no-majority');
    }));

  it('gets no counter from a holder that has moved to another lineage', () => {
    const tamper: SimulationOptions['tamper'] = (_from, _to, message) => {
      if (!('payload' in message) || message.payload.type !== 'holder.read') return message;
      const lineage = { ...message.payload.lineage!, foundedAtMs: 12_345 };
      return withPayload(message, { lineage });
    };
    return inPlace(
      'sibling of an owner',
      async ({ ring, tripsOf }) => void expect(await tripsOf(() => increment(ring))).to.equal(2),
      { tamper },
    );
  });

  it('has its ranges confirmed by owners of release 0.9.0', () =>
    withRings({ count: 4, network: NETWORK, coreOf: olderCores('20463286') }, async ([a, b]) => {
      for (const key of ['a', 'b']) {
        await b.partition('rows').put(key, 1);
        await a.transaction(async tx => tx.put('keys', await keysIn(tx)));
      }
      expect(await b.get('keys')).to.equal('a,b');
    }));
});
