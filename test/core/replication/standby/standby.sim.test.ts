import assert from 'node:assert/strict';
import { isStandbyRecord } from '../../../../src/core/replication/standby/standby-key.ts';
import type { Tabring } from '../../../../src/index.ts';
import {
  CONTINUING,
  until,
  untilWhole,
  type World,
  type WorldOptions,
} from '../../../support/world.ts';
import { copyOf, meet, untilCurrent, type Meeting } from './meeting.ts';

const LOCAL = { consistency: 'local' } as const;
const FOR_GOOD = { forGood: true };

function recordsOf({ sim }: World, ring: Tabring) {
  return [...sim.tabOf(ring).store.rows('meta')].filter(isStandbyRecord);
}

function isOnDisk(world: World, ring: Tabring, text: string): boolean {
  return recordsOf(world, ring).some(
    ({ value }) => value instanceof Uint8Array && new TextDecoder().decode(value).includes(text),
  );
}

async function crashOwners({ world, rings }: Meeting, survivor: Tabring): Promise<void> {
  for (const ring of rings.slice(0, 4)) if (ring !== survivor) world.sim.crash(ring);
  await world.until(() => survivor.missing?.copy, 60_000);
}

/** Writes the key, and waits until the last member has it on disk. */
async function keep({ world, rings, last }: Meeting, key: string, value: string): Promise<void> {
  await rings[0]!.put(key, value);
  await untilCurrent(world, last);
  await world.until(() => isOnDisk(world, last, value));
}

/** Deletes the key, and waits until no owner has a record of it. */
async function erase({ world, rings }: Meeting, key: string): Promise<void> {
  await rings[0]!.delete(key);
  const keepers = rings.slice(0, 4).flatMap(ring => world.sim.tabOf(ring).peer?.keeper ?? []);
  await world.until(() => keepers.every(({ items }) => !items.get(key)), 150_000);
}

/** Counts the bytes of values that peers fetch by comparison from now on. */
function countCopied({ sim }: World): () => number {
  let bytes = 0;
  sim.onSend.push((_, message) => {
    if (message.type !== 'route.answer') return;
    const { payload } = message;
    const pulled = payload.type === 'replica.pullOk' ? payload.different : [];
    for (const { items } of payload.type === 'replica.fetchOk' ? [payload] : pulled) {
      for (const { value } of items) bytes += value?.length ?? 0;
    }
  });
  return () => bytes;
}

describe('standby copies', () => {
  it('are kept by members that are no owners, and by no guest or browser on probation', () =>
    meet({}, async ({ world, rings, last }) => {
      const others = [await world.join({ role: 'guest' }), await world.join({ role: 'auto' })];
      await world.sim.sleep(20_000);
      for (const ring of [...rings.slice(0, 4), ...others]) {
        assert.equal(ring.snapshot().standby, null);
      }
      const { roster } = world.sim.tabOf(rings[0]!).peer!;
      const marked = roster.elders.filter(({ traits }) => traits.hasStandby);
      assert.deepEqual(
        marked.map(({ ref }) => ref.peer),
        [last.id],
      );
    }));

  it('are deleted when the network changes to spread placement', () =>
    meet({}, async meeting => {
      const { world, last } = meeting;
      await keep(meeting, 'key', 'value');
      await world.join({ placement: 'spread' });
      await world.until(
        () => !last.snapshot().standby && recordsOf(world, last).length === 0,
        60_000,
      );
    }));

  it('answer local reads after a reload without any owner, but no other read', () =>
    meet({ hasCodec: true }, async meeting => {
      const { world, rings } = meeting;
      const large = 'large'.repeat(10_000);
      await rings[0]!.partition('rows').put('1', 'row');
      await keep(meeting, 'key', large);
      await crashOwners(meeting, meeting.last);
      const last = await world.sim.reload(meeting.last);
      assert.equal(await last.get('key', LOCAL), large);
      assert.equal(await last.get('absent', LOCAL), undefined);
      assert.equal((await last.partition('rows').range(LOCAL)).entries.length, 1);
      assert.equal(last.snapshot().standby?.isCurrent, false);
      await assert.rejects(last.get('key'), { code: 'no-majority' });
    }));

  it('do not make a majority with half of the owners', () =>
    meet({}, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'key', 'old');
      world.sim.partition([[rings[2]!, rings[3]!, last].map(ring => world.sim.tabOf(ring).id)]);
      await rings[0]!.put('key', 'new', { timeoutMs: 30_000 });
      await assert.rejects(last.get('key'));
      await assert.rejects(last.transaction(tx => tx.get('key')));
      await assert.rejects(last.put('key', 'mine'));
      assert.equal(await last.get('key', LOCAL), 'old');
    }));

  it('become active cells only after they have received the latest writes', () => {
    let isFed = true;
    const tamper: WorldOptions['tamper'] = (_, __, message) => {
      const type = message.type === 'route.answer' ? message.payload.type : '';
      return type === 'standby.followOk' && !isFed ? null : message;
    };
    return meet({ tamper }, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'key', 'old');
      isFed = false;
      world.sim.crash(rings[3]!);
      const keeper = world.sim.tabOf(last).peer!.keeper!;
      await until(world.sim, () => keeper.items.size > 0, { withinMs: 120_000, everyMs: 5 });
      // These writes come after the first copy of the move.
      const keys: string[] = [];
      while (keeper.cellsIn('active').length < 4) {
        assert.ok(keys.length < 1_000, 'the move does not end');
        keys.push(`key ${keys.length}`);
        await rings[0]!.put(keys.at(-1)!, 'new');
      }
      const { items, locks } = keeper.parts;
      assert.ok(keys.length > 1);
      const isMissing = (key: string): boolean => !items.get(key) && !locks.isWriteLocked(key);
      assert.deepEqual(keys.slice(0, -1).filter(isMissing), []);
    });
  });

  it('count as missing if a record is damaged', () =>
    meet({}, async meeting => {
      const { world, last } = meeting;
      await keep(meeting, 'one', 'first');
      await keep(meeting, 'two', 'second');
      await crashOwners(meeting, last);
      const { key } = recordsOf(world, last).find(({ value }) => value instanceof Uint8Array)!;
      world.sim.crash(last);
      world.sim.tabOf(last).store.damage('meta', key);
      const again = await world.sim.reload(last);
      await world.until(() => again.missing?.copy);
      assert.deepEqual(again.missing?.copy, { ageMs: null, lackingShare: 1 });
    }));

  it('save the transfer of values when a member becomes an owner, and when it stops being one', () =>
    meet({}, async meeting => {
      const { world, rings, last } = meeting;
      for (let i = 0; i < 20; i++) await rings[0]!.put(`key ${i}`, 'x'.repeat(1_000));
      await untilCurrent(world, last);
      const copiedBytes = countCopied(world);
      world.sim.close(rings[3]!);
      await world.until(
        () => last.snapshot().replicas.activeCells > 0 && !last.snapshot().standby,
        400_000,
      );
      await world.sim.reload(rings[3]!);
      await world.until(() => last.snapshot().replicas.items === 0, 120_000);
      await untilCurrent(world, last);
      assert.equal(copyOf(world, last)?.items.valueCount, 20);
      assert.ok(copiedBytes() < 1_000, `${copiedBytes()} bytes were copied`);
    }));

  it('are removed from the disk of a new owner, and stored again when the former owner returns', () =>
    meet({}, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'key', 'the value');
      world.sim.close(rings[3]!);
      await world.until(() => recordsOf(world, last).length === 0, 60_000);
      assert.ok(last.snapshot().standby && last.snapshot().replicas.activeCells > 0);
      await world.sim.reload(rings[3]!);
      await world.until(() => isOnDisk(world, last, 'the value'), 60_000);
      await crashOwners(meeting, last);
      assert.equal(await (await world.sim.reload(last)).get('key', LOCAL), 'the value');
    }));

  it('lose a deleted value within seconds, and its key soon after the owners', () =>
    meet({}, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'the key', 'the secret');
      await rings[0]!.delete('the key');
      await world.until(() => !isOnDisk(world, last, 'the secret'), 5_000);
      await world.until(() => !isOnDisk(world, last, 'the key'), 125_000);
    }));

  it('drop a value whose deletion was collected while their tab was closed', () =>
    meet({}, async meeting => {
      const { world } = meeting;
      await keep(meeting, 'key', 'deleted');
      world.sim.close(meeting.last);
      await erase(meeting, 'key');
      const last = await world.sim.reload(meeting.last);
      await untilCurrent(world, last);
      assert.equal(await last.get('key', LOCAL), undefined);
      await world.until(() => !isOnDisk(world, last, 'deleted'));
    }));

  it('are dropped while the data exceeds their limit, and rebuilt when it has shrunk', () =>
    meet({ config: { replicas: { standbyBytesMax: 10_000 } } }, async meeting => {
      const { world, rings, last } = meeting;
      await rings[0]!.put('large', 'x'.repeat(20_000));
      await world.until(() => !last.snapshot().standby && recordsOf(world, last).length === 0);
      await rings[0]!.delete('large');
      await world.until(() => last.snapshot().standby?.isCurrent, 120_000);
    }));

  it('are dropped when the disk is full', () =>
    meet({}, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'key', 'first');
      Object.assign(world.sim.tabOf(last).store, { isFull: true, hasReserve: true });
      await rings[0]!.put('key', 'second');
      await world.until(() => !last.snapshot().standby && recordsOf(world, last).length === 0);
      await world.until(() => !last.snapshot().store.isFull);
      assert.equal(await last.get('key', LOCAL), 'second');
    }));
});

describe('continueWithout with standby copies', () => {
  it('reads the copy of another browser, and reports its age beforehand', () =>
    meet(
      { join: CONTINUING, hasCodec: true, config: { replicas: { portionBytes: 1_000 } } },
      async meeting => {
        const { world, rings } = meeting;
        const keys = Array.from({ length: 30 }, (_, i) => `key ${i}`);
        await Promise.all(keys.map(key => rings[0]!.put(key, key.repeat(20))));
        await keep(meeting, 'last', 'value');
        const newcomer = await world.join({ role: 'auto' });
        await untilWhole(world.sim);
        const crashedMs = world.sim.nowMs;
        await crashOwners(meeting, newcomer);
        // An owner that is not missed yet counts as having the data, of an unknown age.
        await world.until(() => newcomer.missing?.peers.length === 4);
        await world.until(() => newcomer.missing?.copy?.lackingShare === 0);
        const earlierMs = newcomer.missing!.copy!.ageMs! - (world.sim.nowMs - crashedMs);
        assert.ok(earlierMs > -100 && earlierMs < 5_000, `${earlierMs}`);
        await newcomer.continueWithout();
        for (const key of keys) assert.equal(await newcomer.get(key), key.repeat(20));
        assert.equal(await newcomer.get('absent'), undefined);
      },
    ));

  it('brings back no deleted value from an old copy', () =>
    meet({ join: CONTINUING }, async meeting => {
      const { world, rings } = meeting;
      await keep(meeting, 'key', 'deleted');
      world.sim.close(meeting.last);
      await erase(meeting, 'key');
      await rings[0]!.put('later', 'value');
      await untilWhole(world.sim);
      await crashOwners(meeting, rings[3]!);
      const last = await world.sim.reload(meeting.last);
      await world.until(() => last.missing?.canContinue);
      await last.continueWithout(FOR_GOOD);
      assert.deepEqual([await last.get('key'), await last.get('later')], [undefined, 'value']);
    }));

  it('brings back no deleted value from an old owner, which does not overwrite the copy either', () =>
    meet({ join: CONTINUING, count: 6 }, async meeting => {
      const { world, rings, last } = meeting;
      await keep(meeting, 'key', 'deleted');
      await keep(meeting, 'other', 'old');
      world.sim.crash(rings[3]!);
      await erase(meeting, 'key');
      await world.until(() => !copyOf(world, last)?.items.get('key'), 60_000);
      await keep(meeting, 'other', 'new');
      for (const ring of rings) if (ring !== last) world.sim.crash(ring);
      const old = await world.sim.reload(rings[3]!);
      await world.until(() => old.missing?.canContinue && old.status === 'joined', 60_000);
      await world.sim.sleep(10_000);
      assert.equal(await last.get('other', LOCAL), 'new');
      await old.continueWithout(FOR_GOOD);
      assert.deepEqual([await old.get('key'), await old.get('other')], [undefined, 'new']);
    }));
});
