import { expect } from 'chai';
import { Awareness } from 'y-protocols/awareness';
import * as Y from 'yjs';
import { openDocuments, TabringProvider } from '../../../src/apps/yjs/index.ts';
import { rowsOf } from '../../../src/apps/yjs/rows.ts';
import type { Tabring } from '../../../src/index.ts';
import { allow, serve } from '../../../src/services/access/gateway/index.ts';
import { outbox, Presence } from '../../../src/services/collections/index.ts';
import { simulatedDevice } from '../../../src/testing/simulation/index.ts';
import { append, JOIN, SETTLE_MS, textOf, withWriters, type Writers } from './writers.ts';

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => 'resolved',
    (error: { code: string }) => error.code,
  );

const namesIn = ({ awareness }: TabringProvider): string[] =>
  [...awareness.getStates().values()].flatMap(({ name }) => (name as string) ?? []).sort();

describe('a Yjs provider', () => {
  it(
    'shares text, and saves a burst of keystrokes as one row',
    withWriters(async (writers, home) => {
      const ann = await writers.synced(home);
      const bob = await writers.synced(await writers.sim.join(JOIN));
      for (const letter of 'Hello') {
        append(ann, letter);
        await writers.sim.sleep(20);
      }
      await writers.sim.sleep(2_000);
      expect(textOf(bob)).to.equal('Hello');
      expect(await writers.rows(home)).to.have.length(1);
    }),
  );

  it(
    'reports `synced`, and keeps offline edits across a reload',
    withWriters(async (writers, home) => {
      const { sim } = writers;
      const ann = await writers.synced(home);
      append(ann, 'one');
      const before = await sim.join(JOIN);
      const bob = writers.open(before);
      const events: boolean[] = [];
      bob.on('synced', isSynced => events.push(isSynced));
      await sim.sleep(SETTLE_MS);
      expect(textOf(bob)).to.equal('one');
      sim.partition([[before.id]]);
      append(bob, ' two');
      await sim.sleep(2 * SETTLE_MS);
      expect(events).to.deep.equal([true, false]);

      const again = writers.open(await sim.reload(before));
      expect(await codeOf(again.ready({ timeoutMs: 5_000 }))).to.equal('timeout');
      expect([textOf(again), again.synced, textOf(ann)]).to.deep.equal(['one two', false, 'one']);
      sim.heal();
      await again.ready();
      await sim.sleep(SETTLE_MS);
      expect(textOf(ann)).to.equal('one two');
    }),
  );

  it(
    'saves edits before its browser has a copy',
    withWriters(async (writers, home) => {
      const ring = await writers.sim.join(JOIN);
      writers.sim.partition([[ring.id]]);
      await writers.sim.sleep(2 * SETTLE_MS);
      const bob = writers.open(ring);
      append(bob, 'first visit');
      await bob.destroy();
      expect(outbox(ring).state.pending).to.have.length(1);
      writers.sim.heal();
      await outbox(ring).flush();
      expect(await writers.read(home)).to.equal('first visit');
    }),
  );

  const ENDS: Record<string, (provider: TabringProvider, ring: Tabring) => unknown> = {
    'provider.destroy': provider => provider.destroy(),
    'doc.destroy': provider => provider.doc.destroy(),
    'documents.close': (_, ring) => openDocuments(ring, 'notes').close(),
    'ring.close': (_, ring) => ring.close(),
  };
  for (const [name, end] of Object.entries(ENDS)) {
    it(
      `saves the last keystrokes at ${name}`,
      withWriters(async writers => {
        const ring = await writers.sim.join(JOIN);
        const provider = await writers.synced(ring);
        append(provider, 'last');
        await end(provider, ring);
        await writers.sim.sleep(100); // Less than a batch.
        expect(provider.synced).to.equal(false);
        expect(await writers.read(await writers.sim.reload(ring))).to.equal('last');
      }),
    );
  }

  it(
    'stores earlier content of the document, and only what is missing',
    withWriters(async (writers, home) => {
      const doc = writers.newDoc();
      append({ doc }, 'Hello, world');
      await (await writers.synced(home, 'a', doc)).destroy();
      await (await writers.synced(home, 'a', doc)).destroy();
      expect(await writers.rows(home)).to.have.length(1);
      doc.getText().delete(5, 7);
      await (await writers.synced(home, 'a', doc)).destroy();
      expect(await writers.read(home)).to.equal('Hello');
    }),
  );

  it(
    'keeps documents apart, with their cursors',
    withWriters(async (writers, home) => {
      const names = Array.from({ length: 30 }, (_, at) => `page/${at}`);
      const ring = await writers.sim.join(JOIN);
      const [anns, bobs] = [home, ring].map(one => names.map(name => writers.open(one, name)));
      for (const [at, ann] of anns!.entries()) {
        append(ann, names[at]!);
        ann.awareness.setLocalState({ name: names[at] });
      }
      await writers.sim.sleep(SETTLE_MS);
      expect(bobs!.map(textOf)).to.deep.equal(names);
      expect(bobs!.map(namesIn)).to.deep.equal(names.map(name => [name]));
    }),
  );

  it(
    'shows who comes, goes and crashes, also in its own tab',
    withWriters(async (writers, home) => {
      const ring = await writers.sim.join(JOIN);
      const all = [writers.open(home), writers.open(home), writers.open(ring)] as const;
      for (const [at, { awareness }] of all.entries()) awareness.setLocalState({ name: `${at}` });
      await writers.sim.sleep(SETTLE_MS);
      for (const one of all) expect(namesIn(one)).to.deep.equal(['0', '1', '2']);
      await all[1].destroy();
      await writers.sim.sleep(2_000);
      expect([all[0], all[2]].map(namesIn).join(' ')).to.equal('0,2 0,2');
      writers.sim.crash(ring);
      await writers.sim.sleep(2 * SETTLE_MS);
      expect(namesIn(all[0])).to.deep.equal(['0']);
    }),
  );

  it(
    'can be replaced at once by another one, as in strict mode',
    withWriters(async (writers, home) => {
      const ann = await writers.synced(home);
      const [ring, doc] = [await writers.sim.join(JOIN), writers.newDoc()];
      append({ doc }, 'draft');
      void writers.open(ring, 'a', doc).destroy();
      const second = await writers.synced(ring, 'a', doc);
      for (const name of ['B', 'Bo', 'Bob']) second.awareness.setLocalState({ name });
      await writers.sim.sleep(SETTLE_MS);
      expect(namesIn(ann)).to.deep.equal(['Bob']);
      void second.destroy();
      const third = writers.open(ring, 'a', doc);
      third.awareness.setLocalState({ name: 'Robert' });
      append(third, '!');
      await writers.sim.sleep(SETTLE_MS);
      expect([textOf(ann), namesIn(ann)]).to.deep.equal(['draft!', ['Robert']]);
    }),
  );

  it(
    'leaves an awareness that it was given intact',
    withWriters(async (writers, home) => {
      const doc = writers.newDoc();
      const awareness = new Awareness(doc);
      awareness.setLocalState({ name: 'Ann' });
      const [ann, bob] = [writers.open(home, 'a', doc, { awareness }), writers.open(home)];
      bob.awareness.setLocalState({ name: 'Bob' });
      expect(namesIn(bob)).to.deep.equal(['Ann', 'Bob']);
      await ann.destroy();
      expect([namesIn(ann), namesIn(bob)]).to.deep.equal([['Ann'], ['Bob']]);
    }),
  );

  it(
    'ends when its document is deleted, and later edits are rejected',
    withWriters(async (writers, home) => {
      const ring = await writers.sim.join(JOIN);
      const [bob, other] = [await writers.synced(ring), await writers.synced(ring, 'b')];
      let deletedCount = 0;
      bob.on('deleted', () => deletedCount++);
      for (const one of [bob, other]) append(one, 'text');
      await writers.sim.sleep(2_000);
      writers.sim.partition([[ring.id]]);
      append(bob, ' from offline');
      await writers.documents(home).delete('a');
      await writers.sim.sleep(SETTLE_MS);
      writers.sim.heal();
      await outbox(ring).flush();
      await writers.sim.sleep(SETTLE_MS);
      expect(outbox(ring).state.rejected.map(({ error }) => error.code)).to.eql(['not-found']);
      // A provider's own use of the outbox does not count as observing it.
      expect(writers.errors.splice(0)).to.have.nested.property('[0].code', 'not-found');
      expect([deletedCount, bob.synced]).to.deep.equal([1, false]);
      expect((await writers.rows(home)).map(row => row.bytes.length)).to.deep.equal([0]);
      expect(await codeOf(writers.open(home).ready())).to.equal('not-found');
      expect(await writers.read(home, 'b')).to.equal('text');
    }),
  );

  it(
    'reports a row that Yjs cannot read once, and goes on without it',
    withWriters(async (writers, home) => {
      const ann = await writers.synced(home);
      const bytes = new Uint8Array([200, 200, 200]);
      const [bad] = rowsOf(home.environment, bytes, { document: 'a', waste: 0 });
      await writers.documents(home).collection.insert(bad!);
      for (let count = 0; count < 30; count++) {
        append(ann, 'x');
        await writers.sim.sleep(300);
      }
      await writers.sim.sleep(SETTLE_MS);
      expect(writers.errors.splice(0).map(error => Object(error).code)).to.deep.equal([
        'invalid-row',
      ]);
      const ids = (await writers.rows(home)).map(row => row.id);
      expect(ids).to.include(bad!.id).and.have.length.below(15);
      expect(await writers.read(home)).to.equal('x'.repeat(30));
      expect(writers.errors.splice(0)).to.have.length(1);
    }),
  );

  it(
    'reports a failed save, and repeats it',
    withWriters(async (writers, home) => {
      const ann = await writers.synced(home);
      const { collection } = writers.documents(home);
      const full = new Error('the disk is full');
      Object.assign(collection, { insert: () => Promise.reject(full) });
      append(ann, 'kept');
      await writers.sim.sleep(1_000);
      expect(writers.errors.splice(0)).to.deep.equal([full]);
      Reflect.deleteProperty(collection, 'insert');
      await writers.sim.sleep(SETTLE_MS);
      expect(await writers.read(home)).to.equal('kept');
    }),
  );

  it(
    'refuses bad arguments',
    withWriters(async (writers, home) => {
      const [documents, doc] = [writers.documents(home), writers.newDoc()];
      const awareness = new Awareness(writers.newDoc());
      const calls: [() => unknown, string][] = [
        [() => openDocuments(Promise.resolve(home) as never, 'x'), 'a ring or a client'],
        [() => openDocuments(home, 'x'.repeat(47)), '1 to 46 bytes'],
        [() => new TabringProvider(home as never, 'a', doc), 'the result of openDocuments'],
        [() => new TabringProvider(documents, '', doc), 'the name of a document'],
        [() => new TabringProvider(documents, 'a', new Y.Text() as never), 'a Y.Doc'],
        [() => new TabringProvider(documents, 'a', doc, { awareness }), 'the same Y.Doc'],
        [() => writers.open(home).on('sync' as never, (() => {}) as never), "'synced', "],
      ];
      for (const [call, text] of calls) {
        expect(call).to.throw(text).with.property('code', 'invalid-argument');
      }
      await documents.close();
      expect(() => new TabringProvider(documents, 'a', doc)).to.throw('the documents are closed');
    }),
  );
});

describe("a client's Yjs provider", () => {
  async function serveNotes(writers: Writers, home: Tabring) {
    const rules = [allow(writers.documents(home).collection, { read: 'reader', insert: 'writer' })];
    const gateway = await serve(home, { rules, presence: { 'yjs/notes': 'reader' } });
    const { address } = await gateway.create();
    const connect = async (level: 'reader' | 'writer') => {
      const client = await simulatedDevice(writers.sim).connect({ network: 'texts', address });
      await client.accept(await gateway.invite({ level }));
      return client;
    };
    return { gateway, connect };
  }

  it(
    'shows its cursor in the document that it has used last, however many are open',
    withWriters(async (writers, home) => {
      const { connect } = await serveNotes(writers, home);
      const [writer, reader] = [await connect('writer'), await connect('reader')];
      const [anns, bob] = [[] as TabringProvider[], await writers.synced(reader, 'note 0')];
      for (let count = 0; count < 6; count++) {
        anns.push(await writers.synced(writer, `note ${count}`));
        anns.at(-1)!.awareness.setLocalState({ name: 'Ann', cursor: 'x'.repeat(200) });
      }
      anns[0]!.awareness.setLocalStateField('cursor', 'y'.repeat(200));
      await writers.sim.sleep(SETTLE_MS);
      expect(namesIn(bob)).to.deep.equal(['Ann']);
    }),
  );

  it(
    'gets only the cursors and the document names of its groups, and is not synced without access',
    withWriters(async (writers, home) => {
      const terms = { group: 'document', read: 'reader', insert: 'writer' } as const;
      const rules = [allow(writers.documents(home).collection, terms)];
      const gateway = await serve(home, { rules, presence: { 'yjs/notes': 'reader' } });
      const { address } = await gateway.create();
      const [flat, other] = [await gateway.groups.create(), await gateway.groups.create()];
      const enter = async (name: string, { id }: { id: string }) => {
        const client = await simulatedDevice(writers.sim).connect({ network: 'texts', address });
        await client.accept(await gateway.invite({ level: 'reader' }));
        await client.accept(await gateway.groups.invite(id, { level: 'writer' }));
        const provider = await writers.synced(client, id);
        provider.awareness.setLocalState({ name });
        return { client, provider };
      };
      const [ann, bob] = [await enter('Ann', flat), await enter('Bob', flat)];
      const eve = await enter('Eve', other);
      const evesPresence = new Presence(eve.client, 'yjs/notes', []);
      evesPresence.listen(() => {});
      await writers.sim.sleep(SETTLE_MS);
      expect(namesIn(ann.provider)).to.deep.equal(['Ann', 'Bob']);
      expect(evesPresence.others).to.deep.equal([]);

      append(ann.provider, 'Rent');
      await writers.sim.sleep(SETTLE_MS);
      await gateway.groups.remove(flat.id, bob.client.user.id!);
      await writers.sim.sleep(SETTLE_MS);
      expect(namesIn(ann.provider)).to.deep.equal(['Ann']);
      expect(namesIn(bob.provider)).not.to.include('Ann');
      expect([ann, bob, eve].map(({ provider }) => provider.synced)).to.eql([true, false, true]);

      append(ann.provider, ' is due');
      await bob.client.accept(await gateway.groups.invite(flat.id, { level: 'writer' }));
      await writers.sim.sleep(SETTLE_MS);
      expect([bob.provider.synced, textOf(bob.provider)]).to.eql([true, 'Rent is due']);
    }),
  );

  it(
    'shares text and cursors, and the gateway compacts the rows',
    withWriters(async (writers, home) => {
      const { connect } = await serveNotes(writers, home);
      const client = await connect('writer');
      const [ann, bob] = [
        await writers.synced(client),
        await writers.synced(await connect('reader')),
      ];
      ann.awareness.setLocalState({ name: 'Ann' });
      for (let count = 0; count < 60; count++) {
        append(ann, 'x');
        await writers.sim.sleep(300);
      }
      await writers.sim.sleep(SETTLE_MS);
      expect([textOf(bob), namesIn(bob)]).to.deep.equal(['x'.repeat(60), ['Ann']]);
      expect(await writers.rows(home)).to.have.length.below(12);
      append(ann, 'y'.repeat(1_200_000));
      await writers.sim.sleep(SETTLE_MS);
      expect(textOf(bob)).to.have.length(1_200_060);
      await client.close();
      expect(ann.synced).to.equal(false);
    }),
  );

  it(
    'sends its last keys before the device is forgotten',
    withWriters(async (writers, home) => {
      const { connect } = await serveNotes(writers, home);
      const [ann, bob] = [await connect('writer'), await connect('writer')];

      append(await writers.synced(ann), 'Ann');
      await ann.forget();
      expect(await writers.read(home)).to.equal('Ann');

      append(await writers.synced(bob), ', Bob');
      await bob.people.removeDevice(bob.device);
      await bob.forget();
      await writers.sim.sleep(SETTLE_MS);
      expect(await writers.read(home)).to.equal('Ann, Bob');
    }),
  );

  it(
    'counts its last keys as unsent while offline',
    withWriters(async (writers, home) => {
      const { gateway } = await serveNotes(writers, home);
      const { address } = await gateway.create();
      const device = simulatedDevice(writers.sim);
      const client = await device.connect({ network: 'texts', address });
      await client.accept(await gateway.invite({ level: 'writer' }));
      const ann = await writers.synced(client);
      device.offline();

      append(ann, 'typed');
      expect(await codeOf(client.forget())).to.equal('unsent');

      device.online();
      append(ann, ' twice');
      await outbox(client).flush();
      await client.forget();
      await writers.sim.sleep(SETTLE_MS);
      expect(await writers.read(home)).to.equal('typed twice');
    }),
  );

  it(
    'stores a rejected edit again with the next one',
    withWriters(async (writers, home) => {
      const { gateway, connect } = await serveNotes(writers, home);
      const client = await connect('reader');
      const ann = await writers.synced(client);
      append(ann, 'refused');
      await writers.sim.sleep(SETTLE_MS);
      expect(outbox(client).state.rejected.map(({ error }) => error.code)).to.deep.equal([
        'denied',
      ]);
      expect(writers.errors.splice(0)).to.have.nested.property('[0].code', 'denied');
      await gateway.people.setLevel(client.user.id!, 'writer');
      append(ann, ', then allowed');
      await writers.sim.sleep(SETTLE_MS);
      expect(await writers.read(home)).to.equal('refused, then allowed');
    }),
  );

  it(
    'is not ready without the right to read',
    withWriters(async (writers, home) => {
      const { gateway } = await serveNotes(writers, home);
      const { address } = await gateway.create();
      const visitor = await simulatedDevice(writers.sim).connect({ network: 'texts', address });
      expect(await codeOf(writers.open(visitor).ready())).to.equal('denied');
      for (const error of writers.errors.splice(0)) expect(error).to.include({ code: 'denied' });
    }),
  );
});
