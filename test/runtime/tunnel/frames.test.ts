import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  parseLastFrames,
  parsePageFrame,
  parseServerFrame,
} from '../../../src/runtime/tunnel/frames.ts';

const RUNS = { seed: 1, numRuns: 300 };

const id = fc.nat(2 ** 32 - 1);
const key = fc.stringMatching(/^[0-9a-f]{64}$/);
const text = fc.string({ minLength: 1, maxLength: 64 });
const frameOf = (type: string, fields: Record<string, fc.Arbitrary<unknown>> = {}) =>
  fc.record({ type: fc.constant(type), ...fields }, { noNullPrototype: true });

const KINDS = [
  {
    name: 'a page',
    parse: parsePageFrame,
    frames: fc.oneof(
      frameOf('call', { id, network: text, to: text, key }),
      frameOf('accept', { id, ticket: text, key }),
      frameOf('end', { id }),
      frameOf('ping'),
    ),
  },
  {
    name: 'the server',
    parse: parseServerFrame,
    frames: fc.oneof(
      frameOf('accept', { id, key }),
      frameOf('end', { id, isBroken: fc.boolean() }),
      frameOf('pong'),
    ),
  },
  {
    name: 'a beacon',
    parse: parseLastFrames,
    frames: fc.record(
      { secret: text, frames: fc.array(fc.base64String()) },
      { noNullPrototype: true },
    ),
  },
];

for (const { name, parse, frames } of KINDS) {
  describe(`the text frames of ${name}`, () => {
    it('are parsed as they were written, without unknown fields', async () => {
      const property = fc.property(frames, fc.jsonValue(), (frame, later) => {
        expect(parse(JSON.stringify({ ...frame, later }))).to.deep.equal(frame);
      });
      await fc.assert(property, RUNS);
    });

    it('are refused if they are cut short, or a field has a wrong value', async () => {
      const wrong = fc.constantFrom(
        null,
        -1,
        0.5,
        2 ** 32,
        '',
        'x'.repeat(200),
        [0],
        {},
        undefined,
      );
      const property = fc.property(frames, fc.nat(), wrong, (frame, at, value) => {
        const json = JSON.stringify(frame);
        expect(parse(json.slice(0, at % json.length))).to.equal(null);
        const fields = Object.keys(frame);
        const changed = { ...frame, [fields[at % fields.length]!]: value };
        expect(parse(JSON.stringify(changed))).to.equal(null);
      });
      await fc.assert(property, RUNS);
    });

    it('are not found in arbitrary text', async () => {
      const texts = fc.oneof(fc.string({ unit: 'binary' }), fc.json());
      await fc.assert(
        fc.property(texts, json => parse(json) === null),
        RUNS,
      );
    });
  });
}
