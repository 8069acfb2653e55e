import { expect } from 'chai';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { MemoryStore } from './memory-store.ts';

const codeOf = (work: Promise<unknown>) =>
  work.then(String, (error: { code: string }) => error.code);

describe('a collection without a validator', () => {
  it('stores, updates and finds any object that has a key', async () => {
    const notes = collection(new MemoryStore(), 'notes', { indexes: { byOwner: ['owner'] } });
    await notes.insert({ id: 'a', owner: 'ann', tags: ['x'], draft: true });
    await notes.insert({ id: 'b', owner: 'bob' });
    await notes.update('a', { text: 'Hello' });
    await notes.update('a', ({ draft: _draft, ...row }) => row);
    expect(await notes.where({ owner: 'ann' }).all()).to.deep.equal([
      { id: 'a', owner: 'ann', tags: ['x'], text: 'Hello' },
    ]);
    await notes.put({ id: 'b', other: 1 });
    expect(await notes.get('b')).to.deep.equal({ id: 'b', other: 1 });
    await notes.close();
  });

  it('refuses what is no object, or has no key', async () => {
    const notes = collection(new MemoryStore(), 'notes');
    for (const row of [null, 'text', [1], {}, { id: true }]) {
      expect(await codeOf(notes.insert(row as never))).to.equal('invalid-row');
    }
    await notes.close();
  });

  it('refuses a validator that is not the option row', () => {
    const row = v.object({ id: v.string() });
    for (const options of [row, { schema: row }]) {
      expect(() => collection(new MemoryStore(), 'notes', options as never)).to.throw(/option row/);
    }
  });
});
