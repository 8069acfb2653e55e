import { Tabring, TabringError, type Role } from 'tabring';
import { createBackup, openBackup } from 'tabring/backup';
import { webCache } from 'tabring/cache';
import { actions, collection, outbox, sql } from 'tabring/collections';
import { drive } from 'tabring/drive';
import { openFiles } from 'tabring/files';
import { openGrants } from 'tabring/grants';
import { manage } from 'tabring/management';
import { objects, RingObject } from 'tabring/objects';
import { queue } from 'tabring/queues';
import { Simulation } from 'tabring/simulation';
import { openSites } from 'tabring/sites';
import { readTree } from 'tabring/streams';
import * as v from 'valibot';

/*
 * A program for release 849a641, as its manual tells to write one. It runs on that release and on today's.
 * Do not adapt it to later changes.
 */

class Counter extends RingObject<{ count: number }> {
  static type = 'counter';
  static create = () => ({ count: 0 });
  add(amount: number): number {
    return (this.state.count += amount);
  }
}

type Keys = { readonly file: string; readonly owner: string; readonly passphrase: string };

const textOf = (body: BodyInit | undefined): Promise<string> => new Response(body).text();
const codeOf = (call: () => unknown): Promise<unknown> =>
  (async () => call())().catch(error => [error.name, error.code, error instanceof TabringError]);

export async function open(options: { signaling: string; role: Role }) {
  const ring = await Tabring.join({ network: 'released', ...options });
  const row = v.object({ id: v.number(), name: v.string() });
  const seats = collection(ring, 'seats', { row, indexes: { name: ['name'] }, offline: true });
  let isStalled = false;
  const office = actions(ring, 'office', {
    async book(tx, id: number) {
      await seats.in(tx).insert({ id, name: 'booked' });
      if (isStalled) await new Promise(() => {});
    },
  });
  const space = objects(ring, { classes: [Counter] });
  const counter = space.get(Counter, 'visits');
  const orders = queue<string>(ring, 'orders', { lanes: 1 });
  const manager = manage(ring);
  const files = await openFiles(ring, { copies: 1, space: 1e8 });
  const team = drive(files, 'team');
  const sites = openSites(files);
  const grants = await openGrants(ring);

  return {
    ring,

    /** Stores something with every service, and leaves one action waiting in the outbox. */
    async write(): Promise<Keys> {
      await ring.put('value', { list: [1.5, null, 'één'] });
      await office.book(1).committed;
      await space.with(counter, { id: 'first' }).add(5);
      for (const id of ['tea', 'milk']) await orders.send(id, { id });
      await manager.policy.update({ balance: { spreadMax: 2 } });
      const { id: file } = await files.add('piece '.repeat(100_000));
      await files.pin(file, 'post');
      await files.kept(file);
      await team.write('notes/plan.txt', 'Monday');
      await team.write('notes/plan.txt', 'Friday');
      await sites.publish('blog', { 'index.html': '<h1>Hello</h1>' });
      const { backup, passphrase } = await createBackup(files, { account: 'home' });
      await backup.save([{ path: 'letter.txt', data: new Blob(['Greetings']) }]);
      const [to, resource, expires] = [grants.key, `${grants.key}/photos`, Date.now() + 3_600_000];
      await grants.issue({ to, resource, actions: ['read'], expires });
      await office.book(2).saved;
      isStalled = true;
      return { file, owner: grants.key, passphrase };
    },

    pendingCount: () => outbox(ring).state.pending.length,

    async read({ file, owner, passphrase }: Keys) {
      await outbox(ring).flush();
      const backup = await openBackup(files, { account: 'home', passphrase });
      const restored: string[] = [];
      for await (const { path, data } of backup.restore((await backup.snapshots())[0]!)) {
        restored.push(path, await textOf(data));
      }
      return {
        value: await ring.get('value'),
        seats: await sql`SELECT id FROM ${seats} WHERE name = 'booked' ORDER BY id`,
        count: await space.with(counter, { id: 'first' }).add(5),
        order: await orders.send('tea', { id: 'tea' }),
        policy: manager.policy.version,
        file: (await textOf(files.read(file))) === 'piece '.repeat(100_000),
        plan: await textOf(await team.read('notes/plan.txt')),
        versionCount: (await team.versions('notes/plan.txt')).length,
        site: await (await (await sites.visit('blog')).fetch('/')).text(),
        restored,
        grants: (await grants.list(owner)).map(({ actions }) => actions),
      };
    },

    key: () => grants.key,
    add: (amount: number) => counter.add(amount),
    send: (body: string) => orders.send(body),

    async receive(count: number): Promise<string[]> {
      const bodies: string[] = [];
      const { promise, resolve } = Promise.withResolvers<void>();
      const consumer = orders.work(({ body }) => void (bodies.push(body) === count && resolve()));
      await promise;
      await consumer.stop();
      return bodies;
    },

    /** The remaining entries, errors, and the ways to close. */
    async finish(): Promise<unknown[]> {
      const simulation = new Simulation({ seed: 1 });
      const simulated = await simulation.join({ network: 'simulated' });
      const cached = webCache(files, { prefixes: ['/cached/'] });
      const results = [
        await simulation.drive(() => simulated.put('a', 1).then(() => simulated.get('a'))),
        (await cached('/')).status,
        await codeOf(() => readTree(ring, '')),
        await codeOf(() => seats.update(9, { name: '' })),
        await codeOf(() => queue(ring, '')),
        await codeOf(() => team.read('none')),
        await codeOf(() => sites.visit('none')),
        await codeOf(() => files.size('none')),
        await codeOf(() => openBackup(files, { account: 'none', passphrase: 'none' })),
      ];
      const later = [
        () => seats.get(1),
        () => counter.add(0),
        () => orders.stats().then(() => 'done'),
        () => manager.policy.update({}).then(() => 'done'),
        () => team.list().then(({ length }) => length),
        () => sites.visit('none'),
        () => grants.list('x'.repeat(43)),
        () => files.size('0'.repeat(64)),
        () => ring.get('value'),
      ];
      const stop = (): void => manager.close();
      for (const close of [stop, (): void => team.close(), (): void => grants.close()]) close();
      await space.close();
      for (const call of later) results.push(await codeOf(call));
      await ring.leave();
      for (const call of later) results.push(await codeOf(call));
      await files.close();
      return results;
    },
  };
}
