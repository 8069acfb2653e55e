// A change of the secret takes long on a phone, and other tabs and calls come in between.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { LogContent } from '../../../src/runtime/vault/log/log-content.ts';
import { Deferred } from '../../../src/runtime/wait.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { codeOf, HOME, inHome } from '../vault/home.ts';

const change = (ring: Tabring): Promise<string> => ring.changeSecret({ onSecret: () => {} });

describe('changeSecret on a slow device', () => {
  const stubs = restoredStubs();

  /** Calls back whenever a tab unpacks an item of a log. */
  function watchItems(onItem: () => void): void {
    const entriesOf = Reflect.get(LogContent.prototype, 'entriesOf');
    stubs.replace(LogContent.prototype, 'entriesOf', function (this: LogContent, table: string) {
      return entriesOf.call(this, table).map(entry => ({
        ...entry,
        get bytes() {
          if (table === 'items') onItem();
          return entry.bytes;
        },
      }));
    });
  }

  it(
    'keeps its term beside another tab, although each reading of the log blocks the page',
    inHome(async home => {
      const [ann, eve] = [await home.open(), await home.open()];
      await ann.put('k', 1);
      await home.sim.sleep(15_000);
      const { lineage } = eve;
      // The page is blocked while it has the term, and while the server gets none of its frames.
      watchItems(() => {
        if (eve.status !== 'left' && ann.snapshot().vault?.status === 'starting') {
          home.sim.pause(ann, 7_000);
        }
      });
      const secret = await change(ann);
      stubs.restore();
      expect(ann.lineage.id).not.to.equal(lineage.id);
      expect(await codeOf(eve.put('k', 2))).to.equal('secret-changed');
      expect(await (await home.open({ secret })).get('k')).to.equal(1);
    }),
  );

  it(
    'gives the vault back if the page sleeps during the change, and finishes when it wakes',
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = [await home.open(), await home.open()];
      const { log } = sim.vault;
      const staged = new Deferred<void>();
      stubs.replace(log, 'stage', () => {
        stubs.restore();
        sim.pause(ann, 50_000);
        staged.reach();
        return log.stage();
      });
      const changing = ann.changeSecret({ onSecret: () => {}, timeoutMs: 300_000 });
      await staged.reached;
      await sim.sleep(30_000);
      await bob.put('k', 1);
      expect(await (await home.open({ secret: await changing })).get('k')).to.equal(1);
    }),
  );

  it(
    'unpacks only a part of the data in one task',
    inHome(async home => {
      const ann = await home.open();
      await ann.transaction(tx => {
        for (let i = 0; i < 600; i++) tx.put(`k${i}`, i);
      });
      await home.sim.sleep(1_000); // Later the items are packed into blocks, where `watchItems` does not see them.
      const { tokens } = home.sim.vault.log;
      const counts: number[] = [];
      let count = 0;
      watchItems(() => {
        if (home.sim.vault.log.tokens !== tokens || count++ > 0) return;
        ann.environment.after(0, () => {
          counts.push(count);
          count = 0;
        });
      });
      await change(ann);
      expect(counts.reduce((sum, one) => sum + one, 0)).to.be.above(600);
      expect(Math.max(...counts)).to.be.at.most(128);
    }),
  );
});

describe('a second changeSecret of one browser', () => {
  for (const place of ['the same tab', 'another tab']) {
    it(
      `in ${place} is refused before its onSecret, at every step of the first`,
      inHome(async ({ sim }) => {
        const ann = await sim.join(HOME, { browser: 'phone' });
        const other = place === 'the same tab' ? ann : await sim.join(HOME, { browser: 'phone' });
        await ann.put('k', 1);
        const stored: string[] = [];
        const onSecret = (secret: string): Promise<void> => {
          stored.push(secret);
          return sim.sleep(200);
        };
        let secret = '';
        const first = ann.changeSecret({ onSecret }).then(changed => (secret = changed));
        const codes = new Set<string>();
        const isUnderWay = (): boolean => secret === '' && other.status !== 'left';
        for (let i = 0; i < 1_000 && isUnderWay(); i++) {
          codes.add(await codeOf(other.changeSecret({ onSecret })));
          await sim.sleep(50);
        }
        await first;
        expect([[...codes], stored]).to.deep.equal([['busy'], [secret]]);
        expect(await change(ann)).not.to.equal(secret);
      }),
    );
  }

  it(
    'works after the first has failed, or its tab has crashed',
    inHome(async ({ sim }) => {
      const ann = await sim.join(HOME, { browser: 'phone' });
      const other = await sim.join(HOME, { browser: 'phone' });
      const onSecret = (): Promise<void> => new Promise(() => {});
      expect(await codeOf(ann.changeSecret({ onSecret, timeoutMs: 1_000 }))).to.equal('timeout');
      const called = new Deferred<void>();
      void ann.changeSecret({ onSecret: () => (called.reach(), onSecret()) });
      await called.reached;
      sim.crash(ann);
      await change(other);
    }),
  );
});
