import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  checkDegree,
  checkKey,
  checkNetwork,
  checkSignaling,
  checkTimeout,
  decodeValue,
  encodePayload,
  encodeValue,
} from '../../src/api/arguments.ts';
import { encodeElement } from '../../src/api/data/sets.ts';
import { TabringError, type PeerId, type Value } from '../../src/index.ts';
import { overKey } from '../../src/core/replication/lineage/lineage-tag.ts';

/** Returns what the error says. */
function refuses(run: () => unknown, what: string): string {
  let thrown: unknown;
  try {
    run();
  } catch (error) {
    thrown = error;
  }
  expect(thrown, what).to.be.instanceOf(TabringError);
  expect((thrown as TabringError).code, what).to.equal('invalid-argument');
  return (thrown as TabringError).message;
}

/** The window of another frame, whose classes are not those of this page. */
function otherWindow(): Window & typeof globalThis {
  const frame = document.body.appendChild(document.createElement('iframe'));
  return frame.contentWindow as Window & typeof globalThis;
}

describe('arguments', () => {
  it('takes no keys that the system keeps its own records under', () => {
    const reserved = overKey({ foundedAtMs: 1, id: 'founder' as PeerId });
    refuses(() => checkKey(reserved), reserved);
  });

  it('takes keys of 1 to 1,024 bytes of UTF-8, and no others', () => {
    for (const key of ['a', 'ключ', '😀'.repeat(256), 'x'.repeat(1_024), '\0', ' ']) {
      expect(checkKey(key)).to.equal(key);
    }
    const odd = [
      '',
      '\ud800',
      'a\udc00b',
      'x'.repeat(1_025),
      '😀'.repeat(257),
      1,
      null,
      undefined,
      {},
    ];
    for (const key of odd) refuses(() => checkKey(key), String(key).slice(0, 20));
  });

  it('gives every value back as it was', () => {
    const values: Value[] = [
      null,
      true,
      -1.5,
      0,
      Number.MAX_SAFE_INTEGER,
      Number.MIN_VALUE,
      '',
      'ключ 😀',
      new Uint8Array([0, 255]),
      [],
      [1, [2, [null]]],
      {},
      { a: { b: [new Uint8Array(0)] }, '': 'empty' },
    ];
    for (const value of values) expect(decodeValue(encodeValue(value))).to.deep.equal(value);
  });

  it('refuses what is no value', () => {
    const circular: unknown[] = [];
    circular.push(circular);
    const odd = [
      undefined,
      NaN,
      Infinity,
      1n,
      new Date(),
      new Map(),
      '\ud800',
      [undefined],
      circular,
    ];
    for (const value of odd) refuses(() => encodeValue(value), typeof value);
    refuses(() => encodeValue(() => 1), 'function');
    refuses(() => encodeValue({ a: Symbol('x') }), 'symbol');
  });

  it('names the part of a value that it refuses, and what that is', () => {
    class Person {
      readonly name = 'Ada';
    }
    const refused: Readonly<Record<string, unknown>> = {
      'the value is undefined': undefined,
      'address.phone is undefined': { name: 'Ada', address: { city: 'Bergen', phone: undefined } },
      'tasks[2].due is an instance of Date': { tasks: [1, {}, { due: new Date() }] },
      '[1] is NaN': [0, NaN],
      '[0] is undefined': Array.from({ length: 1 }).concat(1),
      'prices["in €"] is Infinity': { prices: { 'in €': Infinity } },
      '["2nd"].id is a bigint': { '2nd': { id: 1n } },
      'onClick is a function': { onClick: () => 1 },
      'kind is a symbol': { kind: Symbol('x') },
      'owner is an instance of Person': { owner: new Person() },
      'index is an instance of Map': { index: new Map() },
      'samples is an instance of Float32Array': { samples: new Float32Array(1) },
      'name is a string with a lone surrogate': { name: '\ud800' },
    };
    for (const [start, value] of Object.entries(refused)) {
      const message = refuses(() => encodeValue(value), start);
      expect(message.slice(0, start.length + 1)).to.equal(`${start};`);
    }
  });

  it('tells too deep a value from one that contains itself', () => {
    let deep: object = {};
    for (let i = 0; i < 64; i++) deep = { a: deep };
    expect(refuses(() => encodeValue({ tree: deep }), 'deep')).to.equal(
      'tree.a.a.a.a.a….a.a.a.a.a.a is nested too deeply; the limit is 64 levels',
    );
    const parent = { children: [{}] };
    parent.children[0] = { parent };
    expect(refuses(() => encodeValue({ parent }), 'a circle')).to.equal(
      'parent.children[0].parent is a circular reference to parent',
    );
  });

  it('names the part that makes a value too large', () => {
    const photo = new Uint8Array(2 ** 20);
    const message = refuses(() => encodeValue({ name: 'x', pages: [{ photo }] }), 'large');
    expect(message).to.match(
      /^the value takes \d+ bytes encoded, most of them for pages\[0\]\.photo;/,
    );
    const many = refuses(() => encodeValue(Array(2 ** 20).fill('x')), 'many');
    expect(many).to.match(/^the value takes \d+ bytes encoded; the limit is 1 MiB/);
    const sent = refuses(() => encodePayload({ text: 'x'.repeat(2 ** 16) }), 'a message');
    expect(sent).to.match(/most of them for text; the limit for a message is 64 KiB$/);
  });

  it('takes objects and bytes of another frame', () => {
    const other = otherWindow();
    const bytes = new other.Uint8Array([1, 2]);
    expect(bytes instanceof Uint8Array, 'really of another frame').to.equal(false);
    const value = Object.assign(new other.Object(), { list: other.Array.of<unknown>(bytes, 'x') });
    expect(decodeValue(encodeValue(value))).to.deep.equal({ list: [Uint8Array.of(1, 2), 'x'] });
    expect(encodeElement(value)).to.deep.equal(encodeValue({ list: [Uint8Array.of(1, 2), 'x'] }));
    refuses(() => encodeValue(new other.Date()), 'a date of another frame');
    refuses(() => encodeValue(new other.Float64Array(1)), 'numbers of another frame');
  });

  it('takes values of up to one MiB encoded', () => {
    const most = 2 ** 20 - 6; // A byte for the version, five for the kind and the length.
    expect(encodeValue(new Uint8Array(most))).to.have.length(2 ** 20);
    refuses(() => encodeValue(new Uint8Array(most + 1)), 'one byte too many');
    refuses(() => encodeValue('x'.repeat(2 ** 20)), 'too long a text');
  });

  it('refuses deadlines, networks, degrees and addresses that make no sense', () => {
    for (const odd of [0, -1, NaN, Infinity, 2 ** 31, '5', null]) {
      refuses(() => checkTimeout(odd, 1), String(odd));
    }
    expect(checkTimeout(undefined, 7)).to.equal(7);
    for (const odd of ['', 'x'.repeat(129), '\ud800', 5, undefined]) {
      refuses(() => checkNetwork(odd), String(odd));
    }
    for (const odd of [0, 9, 2.5, '4', NaN]) refuses(() => checkDegree(odd), String(odd));
    for (const odd of ['ftp://x', 'http://', 'javascript:alert(1)', 'ws://x']) {
      refuses(() => checkSignaling(odd), odd);
    }
    expect(checkSignaling('/signaling')).to.equal(new URL('/signaling', location.href).href);
  });

  it('never throws anything else', async () => {
    await fc.assert(
      fc.property(fc.anything(), thing => {
        try {
          encodeValue(thing);
        } catch (error) {
          expect(error).to.be.instanceOf(TabringError);
        }
      }),
    );
  });
});
