import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { readSources } from '../../scripts/import-order.ts';
import { ROOT } from '../../scripts/root.ts';
import { CodedError, isRetryable } from '../../src/index.ts';

const SECTIONS = readFileSync(join(ROOT, 'docs/reference/errors.md'), 'utf8').split(/^## /m);

const SOURCE = [...readSources()]
  .filter(([file]) => /^(src|signaling)\//.test(file))
  .map(([, text]) => text.replaceAll(/^\s*\/\*[^]*?\*\//gm, ''))
  .join('\n');

/** The cells of the table under this heading, without the marks of code. */
function rowsOf(heading: string): string[][] {
  const section = SECTIONS.find(text => text.startsWith(`${heading}\n`)) ?? '';
  const lines = section.match(/^\| `.*/gm) ?? [];
  return lines.map(line =>
    line
      .split('|')
      .slice(1)
      .map(cell => cell.replaceAll('`', '').trim()),
  );
}

function declared(type: string): Set<string> {
  const union = new RegExp(`export type ${type} =([^;]+);`).exec(SOURCE)?.[1];
  assert.ok(union, `no source declares ${type}`);
  return new Set(union.match(/(?<=')[\w-]+(?=')/g));
}

describe('the manual', () => {
  const rows = rowsOf('Codes');

  it('has a row for every code of every error class, and for no other', () => {
    const classes = SOURCE.matchAll(/class (\w+)Error extends CodedError<(\w+)>/g);
    const expected = [...classes].flatMap(([, name, type = '']) =>
      [...declared(type)].map(code => `${name} ${code}`),
    );
    const listed = rows.flatMap(([codes = '', names = '']) =>
      codes.split(', ').flatMap(code => names.split(', ').map(name => `${name} ${code}`)),
    );
    assert.ok(expected.length > 100);
    assert.deepEqual(new Set(listed), new Set(expected));
  });

  it('says of each code what `isRetryable` says', () => {
    const [, sentence = ''] = /It is true for (.+)/.exec(SECTIONS.join('')) ?? [];
    const codes = rows.flatMap(([names = '']) => names.split(', '));
    assert.deepEqual(
      new Set(sentence.match(/(?<=`)[\w-]+(?=`)/g)),
      new Set(codes.filter(code => isRetryable(new CodedError(code, '')))),
    );
  });

  it('has a row for every refusal of the signaling server, and for no other', () => {
    assert.deepEqual(
      new Set(rowsOf('Signaling server').map(([code]) => code)),
      declared('RefusalCode'),
    );
  });
});
