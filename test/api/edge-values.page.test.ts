import { expect } from 'chai';
import { Tabring, type Value } from '../../src/index.ts';
import { expectCode } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

function nested(depth: number, innermost: Value): Value {
  let value = innermost;
  for (let i = 0; i < depth; i++) value = i % 2 ? [value] : { member: value };
  return value;
}

/** Each way to hand a value from one peer to the other, by name. Resolves to what arrives. */
async function routes(key: string): Promise<Record<string, (value: Value) => Promise<unknown>>> {
  const [one, two] = await pair();
  two.handle(payload => payload);
  for (const ring of [one, two]) ring.handle('echo', payload => payload, { merge: first => first });
  const heard = (type: 'message' | 'broadcast'): Promise<Value> =>
    new Promise(resolve => two.on(type, ({ payload }) => resolve(payload)));
  return {
    put: value => one.put(key, value).then(() => two.get(key)),
    transaction: value =>
      one
        .transaction(tx => tx.put(`${key}.`, value))
        .then(() => two.transaction(tx => tx.get(`${key}.`))),
    observe: async value => {
      await one.put(`${key}!`, value);
      return new Promise(resolve => two.observe(`${key}!`, resolve));
    },
    set: async value => {
      await one.set(key).add(value);
      return (await two.set(key).values())[0];
    },
    partition: async value => {
      await one.partition(key).put(key, value);
      const { entries } = await two.partition(key).range();
      expect(entries.map(([sortKey]) => sortKey)).to.deep.equal([key]);
      return entries[0]?.[1];
    },
    send: async value => (await Promise.all([heard('message'), one.send(two.id, value)]))[0],
    broadcast: async value => (await Promise.all([heard('broadcast'), one.broadcast(value)]))[0],
    request: value => one.request(two.id, value),
    ask: async value => (await one.ask(value, { handler: 'echo' })).answer,
    export: async value => {
      const network = `edge values ${crypto.randomUUID()}`;
      const ring = await join({ network });
      await ring.put(key, value);
      await Tabring.import(await ring.export(), { network });
      await ring.leave();
      try {
        return await (await join({ network, store: 'indexeddb' })).get(key);
      } finally {
        await Tabring.forget({ network });
      }
    },
  };
}

describe('values at the edges, on every route between two peers', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('keep a leading U+FEFF in long keys, strings and names of members', async () => {
    const text = `\ufeff${'name;amount\n'.repeat(20)}`;
    const value = { [text]: [text, '\ufeff'] };
    for (const [name, route] of Object.entries(await routes(text))) {
      expect(await route(value), name).to.deep.equal(value);
    }
  });

  it('arrive when nested 64 deep, and are refused with a code beyond that', async () => {
    const value = nested(64, 'innermost');
    for (const [name, route] of Object.entries(await routes('key'))) {
      expect(await route(value), name).to.deep.equal(value);
      for (const tooDeep of [[value], nested(64, Uint8Array.of(1))]) {
        await expectCode(() => route(tooDeep), 'invalid-argument', name);
      }
    }
  });
});
