import { expect } from 'chai';
import * as v from 'valibot';
import { decode, encode } from '../../src/core/kernel/codec.ts';
import { errorDataSchema, fromErrorData, toErrorData } from '../../src/kit/error-data.ts';
import { Random } from '../../src/simulation/world/random.ts';
import { errorOf } from '../support/errors.ts';
import { withRings } from '../support/world.ts';

function carried(thrown: unknown): Error {
  const bytes = encode(toErrorData(thrown));
  expect(bytes.length).to.be.at.most(32 * 1024);
  return fromErrorData(v.parse(errorDataSchema, decode(bytes)!.value));
}

function explode(): never {
  const cause = new TypeError('inner', { cause: { line: 3 } });
  throw Object.assign(new RangeError('no', { cause }), { code: 'E', left: [3], when: new Date() });
}

function expectExplosion(error: unknown): void {
  expect(error)
    .to.be.instanceOf(RangeError)
    .and.deep.include({ message: 'no', code: 'E', left: [3] });
  const { stack, cause } = error as Error;
  expect(stack).to.contain('explode');
  expect(cause)
    .to.be.instanceOf(TypeError)
    .and.deep.include({ cause: { line: 3 } });
}

describe('an error that is carried to another tab', () => {
  it('keeps its class, fields, causes and stack', async () => {
    expectExplosion(carried(await errorOf((async () => explode())())));
  });

  it('is the cause of handler-failed', () =>
    withRings({ count: 2, settleMs: 0, hasCodec: true }, async ([a, b]) => {
      b.handle(explode);
      const error = await errorOf(a.request(b.id, null));
      expect(error).to.include({ code: 'handler-failed', message: 'no' });
      expectExplosion(error.cause);
    }));

  it('is read from the data of an earlier release', () => {
    const error = fromErrorData(v.parse(errorDataSchema, { name: 'Own', message: 'm', code: 7 }));
    expect(error).to.include({ name: 'Own', message: 'm', code: 7 });
  });

  it('stays a small value whatever was thrown', () => {
    const random = new Random(1);
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    const loop = new Error('€'.repeat(9_000));
    Object.assign(loop, { cause: loop, name: loop.message, code: loop.message });
    const parts = [proxy, loop, Symbol('s'), 1n, NaN, '\ud800', 'x'.repeat(3_000), null, undefined];
    const keys = [
      'name',
      'message',
      'code',
      'stack',
      'cause',
      '__proto__',
      'constructor',
      '\ud800',
      'a',
    ];
    for (const part of parts) expect(carried(part)).to.be.instanceOf(Error);
    for (let i = 0; i < 300; i++) {
      const error = Object.create(Error.prototype) as Error;
      for (const key of random.sample(keys, 4)) {
        const value = parts[random.below(parts.length)];
        const how = random.next() < 0.2 ? { get: explode } : { value };
        Object.defineProperty(error, key, { ...how, enumerable: true });
      }
      expect(Object.getPrototypeOf(carried(error))).to.equal(Error.prototype);
    }
  });
});
