import assert from 'node:assert/strict';
import * as v from 'valibot';
import type { Tabring } from '../../src/index.ts';
import { actions, collection, outbox, UndoManager } from '../../src/services/collections/index.ts';
import { BLOCKS } from '../project/documentation/pages.ts';
import { World } from '../support/world.ts';

/*
 * Goal: the guides on offline use and on schema changes do what they say. Their examples need a lost connection or a
 * second version of the page, so they run in simulated tabs. A line `console.log(…); // text` must print that text.
 */

const OFFLINE = 'docs/build/offline.md';
const SCHEMA = 'docs/build/schema-changes.md';
const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** A tab that runs the examples of one guide. Each example sees the constants of the earlier ones. */
class Reader {
  readonly ring: Tabring;
  readonly #world: World;
  readonly #page: string;
  readonly #scope: Record<string, unknown>;

  constructor(world: World, ring: Tabring, page: string) {
    this.ring = ring;
    this.#world = world;
    this.#page = page;
    this.#scope = {
      ring,
      v,
      actions,
      collection,
      outbox,
      UndoManager,
      Tabring: { join: () => ring },
    };
  }

  /** Runs the first example that contains `part`. */
  follow(part: string): Promise<void> {
    const { code } = BLOCKS.find(block => block.page === this.#page && block.code.includes(part))!;
    return this.run(code.replaceAll(/^(import .*|await ring\.close\(\);)$/gm, ''));
  }

  async run(code: string): Promise<void> {
    const printed: string[] = [];
    const log = (...parts: unknown[]) => printed.push(parts.map(String).join(' '));
    const console = { log, warn: () => {} };
    const scope = { ...this.#scope, console };
    const names = code.match(/(?<=^const [[{]?)[\w, ]+/gm) ?? [];
    const example = new AsyncFunction(
      ...Object.keys(scope),
      `{${code}\nreturn {${names.join()}};}`,
    );
    Object.assign(this.#scope, await example(...Object.values(scope)));
    await this.#world.sim.sleep(3_000);
    assert.deepEqual(printed, code.match(/(?<=console\.log\(.*; \/\/ ).*/g) ?? []);
  }

  async disconnect(): Promise<void> {
    this.#world.cut(this.ring);
    await this.#world.until(() => outbox(this.ring).state.status === 'offline');
  }

  /** Resolves to the messages of the rejected edits, when no edit is pending. */
  async reconnect(): Promise<string[]> {
    this.#world.sim.heal();
    await this.#world.until(() => outbox(this.ring).state.pending.length === 0, 120_000);
    return outbox(this.ring).state.rejected.map(({ error }) => error.message);
  }
}

/** Bob's tab has the majority. Ann's has run the first example of the guide. */
function story(
  page: string,
  test: (ann: Reader, bob: Reader, world: World) => Promise<void>,
): Promise<void> {
  const world = new World();
  return world.sim.drive(async () => {
    const bob = new Reader(world, await world.join({ role: 'always-on' }), page);
    const ann = new Reader(world, await world.join(), page);
    await ann.follow('offline: true');
    await test(ann, bob, world);
  });
}

describe(`the examples of ${OFFLINE}`, () => {
  it('read, write and undo without a connection', () =>
    story(OFFLINE, async ann => {
      await ann.disconnect();
      for (const part of [
        'isLocal',
        'linearizable',
        'observe(show)',
        '// duplicate',
        'UndoManager',
      ]) {
        await ann.follow(part);
      }
      assert.deepEqual(await ann.reconnect(), []);
    }));

  it('keep their ids, and notice a booking that has changed', () =>
    story(OFFLINE, async (ann, bob) => {
      await ann.follow('paidAt');
      await ann.disconnect();
      await ann.run('await pay([7, 8]);\nconst [seen] = await receipts.where({}).all();');
      await ann.follow('seenName');
      outbox(ann.ring).listen(() => {}); // The page shows its rejected edits.
      await collection(bob.ring, 'seats').update(7, { name: 'Bob' });
      assert.deepEqual(await ann.reconnect(), ['the booking has changed']);
      await ann.run('console.log((await receipts.get(seen.id)).seat === seen.seat); // true');
    }));

  it('reject and retry a write that would replace another', () =>
    story(OFFLINE, async (ann, bob) => {
      await ann.disconnect();
      await ann.follow("'Annie'");
      await collection(bob.ring, 'seats').update(7, { name: 'Bob' });
      await ann.reconnect();
      await ann.follow('conflicts[0]');
    }));

  it('reject and retry a dependent edit', () =>
    story(OFFLINE, async (ann, bob) => {
      const seats = collection(bob.ring, 'seats');
      await ann.disconnect();
      await ann.follow("'An'");
      await seats.insert({ id: 8, name: 'Bob' });
      await ann.reconnect();
      await ann.follow('dependsOn');
      await seats.delete(8);
      await ann.follow('retry(insert.id)');
    }));

  it('keep the sales of two people who create the same day', () =>
    story(OFFLINE, async (ann, bob) => {
      for (const reader of [ann, bob]) await reader.follow('sell');
      await ann.disconnect();
      for (const reader of [ann, ann, bob]) {
        await reader.run("await bar.sell({ day: 'Monday', cents: 300 }).saved;");
      }
      assert.deepEqual(await ann.reconnect(), []);
      await bob.run('console.log(await sales.where({}).count()); // 3');
    }));
});

describe(`the examples of ${SCHEMA}`, () => {
  it('deploy a new version beside an old page, and go back', () =>
    story(SCHEMA, async (ann, bob, world) => {
      const reload = async ({ ring }: Reader) =>
        new Reader(world, await world.sim.reload(ring), SCHEMA);
      const newPage = ['byTitle', 'const rename'];
      for (const part of [...newPage, 'ready()']) await bob.follow(part);
      await ann.follow('In the old page');
      await bob.run("console.log((await notes.get('1')).text); // Milk and bread");
      await ann.run("await editor.rename({ id: '1', name: 'Food' }).saved;");
      assert.ok(outbox(ann.ring).state.isBlocked);

      const upgraded = await reload(ann);
      for (const part of newPage) await upgraded.follow(part);
      assert.deepEqual(await upgraded.reconnect(), []);
      await bob.follow('dropIndex');
      await bob.run("console.log((await notes.get('1')).title); // Food");

      const reverted = await reload(upgraded);
      await reverted.follow('version: 2');
      await reverted.run("console.log((await notes.get('1')).name); // Food");
    }));
});
