import assert from 'node:assert/strict';
import { describe, it } from 'mocha';
import type { Tabring, TabringError } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { Room } from './room.ts';

const BRIEFLY = { runsForMs: 500 };
const FOR_EVER = { runsForMs: Infinity };

const runnerOf = (rings: readonly Tabring[]): Tabring =>
  rings.find(ring => ring.id === rings[0]!.snapshot().vault?.runner)!;

describe('a hidden phone', () => {
  for (const [count, index] of [
    [2, 0],
    [2, 1],
    [3, 1],
    [6, 0],
  ] as const) {
    it(`hands its cells over within half a second, as number ${index + 1} of ${count}`, () => {
      const room = new Room();
      return room.play(count, async rings => {
        const [ann, bob] = [rings[index], rings[1 - index]!];
        assert.ok(room.cellCountOf(ann) > 0);
        room.sim.lock(ann, BRIEFLY);
        await room.sim.sleep(500);
        assert.equal(room.cellCountOf(ann), 0);
        await room.sim.sleep(4_000);
        assert.ok((await room.time(bob.put('board', 'e5'))) < 500);
      });
    });
  }

  it('holds the others up without the event', () => {
    const room = new Room();
    return room.play(2, async ([ann, bob]) => {
      room.sim.lock(ann, { hasEvent: false });
      await room.sim.sleep(500);
      await assert.rejects(bob.get('board'), { code: 'no-majority' });
    });
  });

  it("hands the vault's run over, and the next run does not wait for it", async () => {
    for (const seed of [1, 2, 3]) {
      const room = new Room({ hasVault: true, seed });
      await room.play(2, async rings => {
        const ann = runnerOf(rings);
        room.sim.lock(ann, { runsForMs: 100 });
        await room.sim.sleep(100);
        const bob = rings.find(ring => ring !== ann)!;
        assert.ok((await room.time(bob.put('board', 'e5'))) < 1_000);
      });
    }
  });

  it("leaves its browser's cells to a visible tab", () => {
    const room = new Room();
    return room.play(1, async ([first]) => {
      const second = await room.join({}, 'phone 1');
      await room.sim.sleep(2_000);
      room.sim.lock(first, BRIEFLY);
      await room.sim.sleep(600);
      assert.equal(second.snapshot().holder, second.id);
      assert.ok((await room.time(second.put('board', 'e5'))) < 500);
    });
  });

  it('keeps a copy of the data that it has handed to a visitor', () => {
    const room = new Room({ join: { network: 'room', mayContinue: true } });
    return room.play(2, async ([ann, bob]) => {
      room.sim.lock(ann, FOR_EVER);
      await room.sim.sleep(20_000);
      room.sim.destroy(bob);
      room.sim.unlock(ann);
      await room.sim.sleep(20_000);
      await ann.continueWithout();
      assert.equal(await ann.get('board'), 'e4');
    });
  });

  for (const hasVault of [false, true]) {
    const setup = hasVault ? 'with a vault' : 'without a vault';

    it(`first finishes a transaction that has just begun, ${setup}`, async () => {
      for (const beforeMs of [0, 50]) {
        const room = new Room({ hasVault });
        await room.play(3, async rings => {
          const ann = hasVault ? runnerOf(rings) : rings[0];
          const move = ann.transaction(async tx =>
            tx.put('board', `${await tx.get<string>('board')} e5`),
          );
          const tookMs = room.time(move);
          await room.sim.sleep(beforeMs);
          room.sim.lock(ann, FOR_EVER);
          assert.ok((await tookMs) < 250);
        });
      }
    });

    it(`keeps working while it runs, and takes no duty from a visible one, ${setup}`, () => {
      const room = new Room({ hasVault });
      return room.play(2, async rings => {
        const ann = hasVault ? runnerOf(rings) : rings[0];
        const bob = rings.find(ring => ring !== ann)!;
        const [seen, statuses] = [[] as unknown[], [] as string[]];
        ann.observe('board', value => seen.push(value));
        ann.on('statuschange', () => statuses.push(ann.status));
        ann.handle(text => text);
        room.sim.lock(ann, FOR_EVER);
        for (let move = 0; move < 20; move++) await ann.put('move', move);
        await room.sim.sleep(30_000);
        await bob.put('board', 'e5');
        assert.equal(await bob.request(ann.id, 'hello'), 'hello');
        await room.until(() => seen.at(-1) === 'e5', 1_000);
        assert.equal(room.cellCountOf(ann), 0);
        assert.notEqual(bob.snapshot().vault?.runner, ann.id);
        room.sim.unlock(ann);
        await room.sim.sleep(1_000);
        assert.deepEqual(statuses, []);
      });
    });

    it(`goes on writing when it is alone, ${setup}`, () => {
      const room = new Room({ hasVault });
      return room.play(1, async ([ann]) => {
        room.sim.lock(ann, FOR_EVER);
        await room.sim.sleep(5_000);
        assert.ok((await room.time(ann.put('board', 'e5'))) < 500);
      });
    });

    it(`shows current data within 1.5 s after it was stopped, ${setup}`, () => {
      const room = new Room({ hasVault });
      return room.play(3, async ([ann, bob]) => {
        let shown: unknown;
        ann.observe('board', value => (shown = value));
        room.sim.lock(ann);
        await room.sim.sleep(30_000);
        await bob.put('board', 'e5');
        room.sim.unlock(ann);
        assert.ok((await room.time(ann.put('answer', 'Nf3'))) < 1_000);
        await room.until(() => shown === 'e5', 500);
      });
    });
  }

  it('does not show its old rows as current when it is unlocked', () => {
    const room = new Room({ hasVault: true });
    return room.play(2, async ([ann, bob]) => {
      const [own, other] = [bob, ann].map(ring => collection(ring, 'moves', { offline: true }));
      await other!.put({ id: 'last', move: 'e4' });
      await room.sim.sleep(2_000);
      const current: unknown[] = [];
      own!.where({}).observe(([row], { isLocal }) => isLocal || current.push(row?.['move']));
      room.sim.lock(bob);
      await room.sim.sleep(2_000);
      await other!.put({ id: 'last', move: 'e5' });
      await room.sim.sleep(10_000);
      current.length = 0;
      room.sim.unlock(bob);
      await room.sim.sleep(3_000);
      assert.deepEqual(current, ['e5']);
    });
  });

  it('goes on joining after a lock that outlasts the default timeout', () => {
    const room = new Room({ hasVault: true });
    return room.play(1, async ([ann]) => {
      await ann.put('ballast', new Uint8Array(100_000));
      await ann.close();
      room.sim.vault.kbps.down = 200;
      const joining = room.join();
      await room.sim.sleep(200);
      const tab = room.sim.livePeers.at(-1)!;
      room.sim.lock(tab);
      await room.sim.sleep(100_000);
      room.sim.unlock(tab);
      assert.equal(await (await joining).get('board'), 'e4');
    });
  });

  it('takes the cells of the last visible page when that leaves', () => {
    const room = new Room();
    return room.play(2, async ([ann, bob]) => {
      room.sim.lock(ann, FOR_EVER);
      await room.sim.sleep(2_000);
      await bob.leave();
      assert.equal(await ann.get('board'), 'e4');
    });
  });
});

describe('a newcomer, while the only phone with the data is locked,', () => {
  /** Ann has sent the link, and her page is stopped. */
  function afterLock(
    story: (room: Room, ann: Tabring) => Promise<void>,
    hasVault = false,
  ): Promise<void> {
    const room = new Room({ hasVault });
    return room.play(1, async ([ann]) => {
      room.sim.lock(ann);
      await room.sim.sleep(15_000);
      await story(room, ann);
    });
  }

  it('is told why it waits, and outlasts its default timeout', () =>
    afterLock(async (room, ann) => {
      const obstacles: TabringError[] = [];
      const joining = room.join({ onObstacle: error => obstacles.push(error) });
      await room.sim.sleep(100_000);
      room.sim.unlock(ann);
      assert.equal(await (await joining).get('board'), 'e4');
      assert.deepEqual(
        obstacles.map(({ code }) => code),
        ['data-away'],
      );
    }));

  it('gives up at its own timeout, or at its signal', () =>
    afterLock(async room => {
      await assert.rejects(room.join({ timeoutMs: 5_000 }), {
        code: 'timeout',
        message: /this network has data/,
      });
      const left = new AbortController();
      room.sim.after(5_000, () => left.abort());
      await assert.rejects(room.join({ signal: left.signal }), { code: 'aborted' });
    }));

  it('founds another network only on request', () =>
    afterLock(async room => {
      const ring = await room.join({ mayFound: 'always' });
      assert.equal(await ring.get('board'), undefined);
    }));

  it('does not wait with a vault', () =>
    afterLock(async room => {
      const joining = room.join();
      assert.ok((await room.time(joining)) < 1_500);
      assert.equal(await (await joining).get('board'), 'e4');
    }, true));
});
