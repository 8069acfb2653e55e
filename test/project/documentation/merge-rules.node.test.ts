import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { describe, it } from 'node:test';
import { read } from './pages.ts';

const PAGE = 'docs/internals/merges.md';

/** A row of a decision table begins with the name of its rule, such as K4. */
const RULE = /^\| ([A-Z]\d+) +\|.*$/gm;

/** Its last cell links to a test file, and the text of the link is the title of the test. */
const NAMED_TEST = /\| \[([^|]+)\]\(([^)]+\.test\.ts)\) +\|$/;

/** A test that `.ci/run` runs: `long(it)(` and `it.skip(` do not match. */
const TEST = /^ *it\(\s*(['"])(.+?)\1,/gm;

function titlesIn(file: string): string[] {
  return Array.from(read(file).matchAll(TEST), ([, , title = '']) => title);
}

describe('the rules of merges', () => {
  const text = read(PAGE);
  const rules = [...text.matchAll(RULE)];

  it('each name a test that exists under that title', () => {
    assert.ok(rules.length > 0, `${PAGE} has no rules`);

    const faults = rules.flatMap(([row, rule]) => {
      const [, title, link] = NAMED_TEST.exec(row) ?? [];
      if (title === undefined || link === undefined) return `${rule} names no test`;

      const file = join(dirname(PAGE), link);
      return titlesIn(file).includes(title) ? [] : `${rule}: ${file} has no test "${title}"`;
    });
    assert.deepEqual(faults, []);
  });

  it('include every rule that the page refers to', () => {
    const names = new Set(rules.map(([, rule]) => rule));
    const mentions = Array.from(text.matchAll(/\b[A-Z]\d+\b/g), ([rule]) => rule);
    const unknown = mentions.filter(rule => !names.has(rule));
    assert.deepEqual(unknown, []);
  });
});
