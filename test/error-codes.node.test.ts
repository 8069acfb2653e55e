import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');

const SECTIONS = [
  { heading: 'TabringError', type: 'TabringErrorCode', file: 'src/kernel/errors.ts' },
  { heading: 'CollectionError', type: 'CollectionErrorCode', file: 'src/collections/errors.ts' },
  { heading: 'Signaling server', type: 'RefusalCode', file: 'signaling/protocol.ts' },
];

function codesIn(text: string | undefined, pattern: RegExp): string[] {
  return [...new Set(Array.from(text?.matchAll(pattern) ?? [], ([, code = '']) => code))].sort();
}

describe('docs/errors.md', () => {
  for (const { heading, type, file } of SECTIONS) {
    it(`has a row for every ${type}, and for no other code`, () => {
      const source = read(file).replaceAll(/\/\*[^]*?\*\//g, '');
      const union = new RegExp(`export type ${type} =([^;]+);`).exec(source)?.[1];
      const declared = codesIn(union, /'([^']+)'/g);
      assert.ok(declared.length > 0, `${file} declares no ${type}`);
      const sections = read('docs/errors.md').split(/^## /m);
      const section = sections.find(text => text.startsWith(`${heading}\n`));
      assert.deepEqual(codesIn(section, /^\| `([^`]+)`/gm), declared);
    });
  }
});
