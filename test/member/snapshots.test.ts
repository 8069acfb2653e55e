import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { decrypterOf, encrypterOf } from '../../member/snapshots/age.ts';
import { DumpFolder, jsonLine } from '../../member/snapshots/json-lines.ts';
import { outdated } from '../../member/snapshots/schedule.ts';
import { temporaryFolder } from '../support/runner/built.ts';

/** Reads a line of a dump as the manual describes it. */
function parseLine(line: string): unknown {
  return JSON.parse(line, (_name, value: unknown) => {
    const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [];
    const [name, inner] = (entries.length === 1 && entries[0]) || [''];
    if (name === '$bytes') return Uint8Array.from(Buffer.from(inner as string, 'base64'));
    if (name === '$number') return Number(inner);
    return /^\$\$+(bytes|number)$/.test(name) ? { [name.slice(1)]: inner as unknown } : value;
  });
}

describe('a dump', () => {
  it('has each value in one line, from which it can be read back', async () => {
    const name = fc.constantFrom('a', '$bytes', '$$bytes', '$number', '\u2028');
    const { value } = fc.letrec(tie => ({
      value: fc.oneof(
        { maxDepth: 3 },
        fc.oneof(
          fc.string({ unit: fc.constantFrom('a', '\n', '\u009B', '\u2028', '😀', '"') }),
          fc.constantFrom(null, 1.5, NaN, -Infinity),
          fc.uint8Array(),
        ),
        fc.array(tie('value'), { maxLength: 2 }),
        fc.dictionary(name, tie('value'), { maxKeys: 2, noNullPrototype: true }),
      ),
    }));
    const property = fc.property(value, given => {
      const line = jsonLine(given);
      assert.match(line, /^[^\p{Cc}\u2028]+\n$/u);
      assert.deepEqual(parseLine(line), given);
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it('keeps a collection with any name inside its folder', async () => {
    const path = temporaryFolder();
    const folder = new DumpFolder(path);
    await folder.add({ type: 'row', collection: '../../a', row: { id: 1 } });
    await folder.flush();
    const names = readdirSync(join(path, 'collections'));
    assert.deepEqual(names, ['%2E%2E%2F%2E%2E%2Fa.jsonl']);
    assert.equal(
      readFileSync(join(path, 'collections', names[0]!), 'utf8'),
      '{"id":1,"$stored":{"id":"number","*":"missing","$sums qm5meq":"missing"}}\n',
    );
  });
});

describe('scheduled backups', () => {
  it('delete only the oldest files of their own network and lineage', () => {
    const name = (day: number, lineage = 'aaaaaaaa', prefix = 'shop'): string =>
      `${prefix}-2026-03-0${day}T020000Z-${lineage}.tabring`;
    const others = [
      name(1, 'bbbbbbbb'),
      name(1, 'aaaaaaaa', 'shop-test'),
      `${name(1)}.copy`,
      name(9),
      'notes.txt',
    ];
    const names = [name(4), `${name(2)}.age`, name(3), ...others];
    const deleted = (keepCount: number): string[] =>
      outdated(names, name(5), { prefix: 'shop', keepCount });
    assert.deepEqual(deleted(7), []);
    assert.deepEqual(deleted(3), [`${name(2)}.age`]);
    assert.deepEqual(deleted(1), [`${name(2)}.age`, name(3), name(4)]);
  });

  it('keep the last complete one while the later ones lack files', () => {
    const name = (day: number, mark = ''): string =>
      `shop-2026-03-0${day}T020000Z-aaaaaaaa${mark}.tabring`;
    const names = [name(1), name(2), name(3, '-incomplete'), name(4, '-incomplete')];
    const deleted = (added: string): string[] =>
      outdated(names, added, { prefix: 'shop', keepCount: 2 });
    assert.deepEqual(deleted(name(5, '-incomplete')), [names[0], names[2]]);
    assert.deepEqual(deleted(name(5)), names.slice(0, 3));
  });
});

describe('a key of age in the wrong place', () => {
  it('is refused without being quoted', async () => {
    const key = 'AGE-SECRET-KEY-1NOTAREALKEY';
    const isDiscreet = ({ message }: Error): boolean => !message.includes('NOTAREALKEY');
    const path = join(temporaryFolder(), 'identity');
    writeFileSync(path, `# a comment\n${key}\n`);
    assert.throws(() => encrypterOf([key]), isDiscreet);
    for (const given of [path, key]) await assert.rejects(decrypterOf([given]), isDiscreet);
  });
});
