import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { digestOf } from '../../../signaling/marks/format.ts';
import { Desk, type DeskAnswer } from '../../../src/runtime/rendezvous/desk.ts';
import { MemoryMarkStore, type MarkStore } from '../../../src/runtime/rendezvous/mark-store.ts';
import type {
  IntroduceRequest,
  MarkClaim,
  MarkedMessage,
} from '../../../src/runtime/rendezvous/protocol.ts';
import { Deferred } from '../../../src/runtime/wait.ts';

const MINUTE_MS = 60_000;
const IN_MEMORY = { isOnDisk: false };

type Options = { readonly store?: MarkStore; readonly alwaysOn?: readonly string[] };

/** A server with a clock. A page's browser has the page's id, and its lineage is `L` unless it names another. */
function serve({ store = new MemoryMarkStore(), alwaysOn }: Options = {}) {
  let nowMs = 0;
  const sent: [string, MarkedMessage['payload']['lineages']][] = [];
  const errors: unknown[] = [];
  const start = (): Desk =>
    new Desk(
      {
        store,
        now: () => nowMs,
        wallNow: () => nowMs,
        random: () => 0.5,
        digestOf,
        send: (page, { payload }) => void sent.push([page, payload.lineages]),
        probe: () => {},
        onError: error => void errors.push(error),
      },
      { config: { collectMs: 0, graceMs: 100 }, alwaysOn },
    );
  let desk = start();
  nowMs += 100;

  const PLAIN = { hasVault: false, address: null };
  const introduce = (id: string, claims: Partial<IntroduceRequest> = {}) =>
    desk.answer({ action: 'introduce', network: 'net', id, holdsStore: false, ...claims }, PLAIN);

  return {
    sent,
    errors,
    introduce,
    get desk() {
      return desk;
    },
    restart: () => void (desk = start()),

    /** Resolves to the page's standing, or to the code of the refusal. */
    async claim(
      id: string,
      data: MarkClaim['data'],
      more: Partial<MarkClaim> & { network?: string; address?: string } = {},
    ): Promise<string> {
      const { network = 'net', address = null, ...given } = more;
      const mark = { keeper: id, lineage: 'L', isOnDisk: true, data, ...given };
      const request = { action: 'register', network, id, mark } as const;
      const answer = await desk.answer(request, { hasVault: false, address });
      if (answer.type === 'unavailable') return answer.code;
      return answer.type === 'registered' ? answer.mark : answer.type;
    },

    /** Registers as a page of 0.9.0 does. */
    registerPrevious: (id: string) =>
      desk.answer({ action: 'register', network: 'net', id }, PLAIN),
    drop: (keeper: string) => desk.answer({ action: 'drop', network: 'net', keeper }, PLAIN),
    find: () => desk.answer({ action: 'find', network: 'net', id: 'asker' }, PLAIN),
    close: (...ids: string[]) => ids.forEach(id => desk.onGone(id, { isGoodbye: true })),

    async pass(ms: number): Promise<void> {
      for (const endMs = nowMs + ms; nowMs < endMs;) {
        nowMs = Math.min(nowMs + 10_000, endMs);
        desk.tidy();
        await new Promise(setImmediate);
      }
    },

    /** What a new device is told. It leaves at once. */
    async visit(claims: Partial<IntroduceRequest> = {}): Promise<DeskAnswer> {
      const answer = await introduce('visitor', claims);
      desk.onGone('visitor', { isGoodbye: true });
      return answer;
    },
  };
}

type World = ReturnType<typeof serve>;

/** Lets the reservation for a reloading page pass. */
async function isMarked(world: World, network = 'net'): Promise<boolean> {
  await world.pass(1_000);
  const answer = await world.visit({ network });
  if (answer.type === 'wait' && answer.isMarked) return true;
  assert.equal(answer.type, 'found');
  return false;
}

describe('the mark of a network', () => {
  it('is set by the first write, and not by a visit', async () => {
    const world = serve();
    assert.deepEqual(await world.introduce('ann'), { type: 'found', renewMs: 1_000, lineages: [] });
    assert.equal(await world.claim('ann', 'none'), 'free');
    world.close('ann');
    assert.equal(await isMarked(world), false);

    assert.equal(await world.claim('bob', 'wanted'), 'own');
    assert.deepEqual(await world.visit(), { type: 'join', members: ['bob'], lineages: ['L'] });
    world.close('bob');
    assert.equal(await isMarked(world), true);
    assert.equal((await world.visit({ holdsStore: true })).type, 'found');
  });

  it('says who is missing and since when, also after a restart', async () => {
    const world = serve();
    await world.claim('ann', 'none');
    await world.claim('bob', 'wanted');
    await world.pass(5 * MINUTE_MS);
    world.close('ann', 'bob');
    world.restart();
    await world.pass(60 * MINUTE_MS);

    const away = { keeperCount: 2, isCrowd: false, forMs: 60 * MINUTE_MS };
    const wait = { type: 'wait', waitMs: 1_000, isMarked: true, isAlwaysOnAway: true, away };
    assert.deepEqual(await world.visit(), wait);
  });

  it('grants the first write to one of two lineages that ask together', async () => {
    const world = serve();
    const claims = [world.claim('ann', 'wanted'), world.claim('bob', 'wanted', { lineage: 'M' })];
    assert.deepEqual(await Promise.all(claims), ['own', 'other']);
    assert.deepEqual(await world.find(), { type: 'members', members: ['ann'] });
  });

  it('is announced to the members of every lineage, and only its own stay listed', async () => {
    const world = serve();
    await world.claim('cy', 'none');
    await world.claim('bob', 'none', { lineage: 'M' });
    await world.claim('ann', 'wanted');
    assert.deepEqual(world.sent, [
      ['cy', ['L']],
      ['bob', ['L']],
    ]);
    assert.deepEqual(await world.find(), { type: 'members', members: ['cy', 'ann'] });
  });

  it('is announced to a member that has registered in the same moment', async () => {
    const world = serve();
    await Promise.all([world.claim('bob', 'none', { lineage: 'M' }), world.claim('ann', 'wanted')]);
    assert.deepEqual(world.sent, [['bob', ['L']]]);
    assert.deepEqual(await world.find(), { type: 'members', members: ['ann'] });
  });

  it('voids an unwritten lineage, and never refuses one with data', async () => {
    const world = serve();
    await world.claim('ann', 'wanted');
    assert.deepEqual(await world.visit({ holdsStore: true, unwritten: 'M' }), { type: 'void' });
    assert.equal((await world.visit({ holdsStore: true, unwritten: 'L' })).type, 'join');
    assert.equal(await world.claim('bob', 'kept', { lineage: 'M' }), 'own');
    assert.equal(await world.claim('cy', 'none', { lineage: 'M' }), 'own');
  });

  it('ends with the data of its last keeper', async () => {
    const world = serve();
    await world.claim('ann', 'none');
    await world.claim('bob', 'wanted');
    world.close('ann', 'bob');
    await world.drop('bob');
    await world.drop('stranger');
    assert.equal(await isMarked(world), true);
    assert.equal((await world.visit({ dropped: 'ann' })).type, 'found');
  });

  it('lets a browser found at once after it has deleted the only copy', async () => {
    const world = serve();
    await world.claim('ann', 'wanted');
    world.close('ann');
    assert.deepEqual(await world.drop('ann'), { type: 'dropped' });
    assert.equal((await world.visit()).type, 'found');
  });

  it('stays after more than eight browsers, whose visits then cause no writes', async () => {
    let changeCount = 0;
    const world = serve({ store: new MemoryMarkStore({ onChange: () => void changeCount++ }) });
    const ids = Array.from({ length: 30 }, (_, i) => `browser${i}`);
    for (const id of ids) await world.claim(id, 'kept');
    assert.equal(changeCount, 9);

    world.close(...ids);
    for (const id of ids) await world.drop(id);
    assert.equal(await isMarked(world), true);
  });

  it('ends when a page starts afresh, but not while a page with a store is expected', async () => {
    const world = serve();
    await world.claim('ann', 'wanted');
    world.close('ann');
    assert.equal((await world.visit({ isAfresh: true })).type, 'wait');
    assert.equal(await isMarked(world), true);

    assert.equal((await world.introduce('earlier')).type, 'wait');
    const found = { type: 'found', renewMs: 1_000, lineages: [] };
    assert.deepEqual(await world.introduce('bob', { isAfresh: true }), found);
    assert.equal(await world.claim('bob', 'wanted', { lineage: 'M' }), 'own');
  });
});

describe('a keeper in memory', () => {
  it('counts while it is connected, and for five minutes after it was frozen', async () => {
    const world = serve();
    await world.claim('ann', 'wanted', IN_MEMORY);
    await world.pass(30 * MINUTE_MS);
    world.close('ann');
    await world.pass(5 * MINUTE_MS - 2_000);
    assert.equal(await isMarked(world), true);
    assert.equal(await isMarked(world), false);
  });

  it('counts for five minutes after a crash of the server, and is then removed', async () => {
    const store = new MemoryMarkStore();
    const world = serve({ store });
    await world.claim('ann', 'wanted', IN_MEMORY);
    await world.pass(30 * MINUTE_MS);
    world.restart();
    await world.pass(5 * MINUTE_MS - 2_000);
    assert.equal(await isMarked(world), true);
    await world.pass(3 * MINUTE_MS);
    assert.equal(store.count, 0);
  });

  it('ends when it unloads, and the last of many ends the mark', async () => {
    const world = serve();
    const ids = Array.from({ length: 30 }, (_, i) => `page${i}`);
    for (const id of ids) await world.claim(id, 'wanted', IN_MEMORY);
    for (const id of ids) {
      assert.equal(await world.claim('other', 'wanted', { lineage: 'M' }), 'other');
      world.desk.onLeave(id, { dropsData: true });
      world.close(id);
    }
    world.close('other');
    assert.equal(await isMarked(world), false);
  });
});

describe('a page of 0.9.0', () => {
  it('is one keeper, however often it loads and whatever it says when it leaves', async () => {
    const world = serve();
    for (let load = 0; load < 20; load++) {
      await world.registerPrevious(`old${load}`);
      world.desk.onLeave(`old${load}`, undefined);
      world.close(`old${load}`);
    }
    await world.pass(1_000);
    const away = { keeperCount: 1, isCrowd: false, forMs: 1_000 };
    const wait = { type: 'wait', waitMs: 1_000, isMarked: true, isAlwaysOnAway: true, away };
    assert.deepEqual(await world.visit(), wait);
  });

  it('vouches for any lineage, but only while it is connected', async () => {
    const world = serve();
    await world.registerPrevious('old');
    assert.equal(await world.claim('ann', 'none'), 'own');
    world.close('old', 'ann');
    assert.equal(await world.claim('bob', 'wanted', { lineage: 'M' }), 'other');
    assert.equal(await world.claim('cy', 'wanted'), 'own');
  });
});

describe('a network of --always-on', () => {
  it('is founded only by its peer, and not beside marked data', async () => {
    const world = serve({ alwaysOn: ['net'] });
    assert.equal((await world.visit({ isAfresh: true })).type, 'wait');
    assert.equal((await world.introduce('peer', { isAlwaysOn: true })).type, 'found');
    await world.claim('peer', 'wanted');
    world.close('peer');

    await world.pass(1_000);
    assert.equal((await world.visit({ isAlwaysOn: true })).type, 'wait');
    assert.equal((await world.visit({ isAlwaysOn: true, isAfresh: true })).type, 'found');
  });
});

describe('a slow or failing store of marks', () => {
  /** Each call first waits for `gate`. */
  function gated(gate: () => Promise<void>): MarkStore {
    const store = new MemoryMarkStore();
    return {
      isShared: false,
      read: network => gate().then(() => store.read(network)),
      update: (network, edit) => gate().then(() => store.update(network, edit)),
      expire: nowMs => store.expire(nowMs),
    };
  }

  it('lists no page that has gone meanwhile, and names none founder', async () => {
    const opened = new Deferred<void>();
    const world = serve({ store: gated(() => opened.reached) });
    const asked = [world.introduce('ann'), world.claim('bob', 'none')];
    world.close('ann', 'bob');
    opened.reach();
    await Promise.all(asked);
    assert.equal((await world.visit()).type, 'found');
  });

  it('stops new devices and first writes, but no keeper, whose mark is saved later', async () => {
    let isDown = true;
    const gate = () => (isDown ? Promise.reject(new Error('down')) : Promise.resolve());
    const world = serve({ store: gated(gate) });
    assert.equal((await world.visit()).type, 'unavailable');
    assert.equal(await world.claim('bob', 'wanted', { network: 'new' }), 'marks-failed');
    const found = { type: 'found', renewMs: 1_000, lineages: null };
    assert.deepEqual(await world.introduce('ann', { holdsStore: true }), found);
    assert.equal(await world.claim('ann', 'kept'), 'own');
    assert.equal(world.errors.length, 4);

    isDown = false;
    await world.pass(2_000);
    world.restart();
    assert.equal(await isMarked(world), true);
    assert.equal(await isMarked(world, 'new'), false);
  });
});

describe('a flood of names from one address', () => {
  const [ANN, EVE] = ['203.0.113.1', '203.0.113.2'];

  it("ends after a thousand a day, and displaces no other address's mark", async () => {
    const store = new MemoryMarkStore({ bytesMax: 100_000 });
    const world = serve({ store });
    await world.claim('ann', 'wanted', { address: ANN });
    world.close('ann');
    const flood = async (i: number, data: MarkClaim['data'] = 'wanted'): Promise<string> => {
      const standing = await world.claim('eve', data, { network: `name${i}`, address: EVE });
      world.desk.expel('eve');
      await world.pass(1);
      return standing;
    };

    for (let i = 0; i < 1_000; i++) assert.equal(await flood(i), 'own');
    assert.equal(await flood(1_000), 'full');
    assert.equal(await flood(1_001, 'kept'), 'own');
    assert.equal(await store.read(digestOf('name1001')), null);
    assert.equal(await world.claim('ann', 'wanted', { network: 'next', address: ANN }), 'own');
    assert.ok(store.bytes <= 100_000 && store.count > 200);
    assert.equal(await isMarked(world), true);

    await world.pass(24 * 60 * MINUTE_MS);
    assert.equal(await flood(1_002), 'own');
  });
});
