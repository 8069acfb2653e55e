import assert from 'node:assert/strict';
import { SearchIndex } from '../../../src/services/collections/search/search-index.ts';
import { restoredStubs } from '../../support/stubs.ts';

function search(query: string, titles: readonly string[]): string[] {
  const index = new SearchIndex(['title']);
  index.apply({ removed: [], added: titles.map(title => ({ key: title, row: { title } })) });
  return index.search(query).map(({ key }) => key);
}

/** A query, the titles that it finds in their order, and titles that it must not find. */
const CASES: readonly [string, string[], string[]][] = [
  ['sor', ['Søren'], ['Sara']],
  ['søn', ['Sonja'], []],
  ['wal', ['Wałęsa'], []],
  ['duc', ['Đức'], []],
  ['fuss', ['FUẞ'], []],
  ['aer', ['Ærø'], []],
  ['teh', ['the end'], ['ten']],
  ['mlik', ['milk'], ['mask']],
  ['calne', ['calendar'], []],
  ['form', ['form', 'formal', 'from'], []],
  ['4711', ['order 4711', 'INV4711'], ['47110', '4712', '7411', '4711.5']],
  ['inv4711', ['INV4711'], ['INV4712', 'INV47110']],
  ['3.14', ['pi is 3.14.'], ['14.3', '3.141', '3 of 14']],
  ['2027-01', ['2027-01-03'], ['2027-03-01']],
  ['2027', ['24.12.2027'], []],
  ['10k', ['10kg'], ['100kg']],
  ['学图', ['大学图书馆'], ['地图和数学']],
  ['東京買い物', ['東京で買い物をする'], ['東京の天気']],
  ['?!', [], ['anything']],
  ['x'.repeat(200_000), [], ['x']],
];

describe('a search index', () => {
  const stubs = restoredStubs();

  it('needs spaces between Japanese words in a browser without Intl.Segmenter', () => {
    stubs.replace(Intl, 'Segmenter', undefined);
    const found = ['東京買い物', '東京 買い物'].map(query => search(query, ['東京で買い物をする']));
    assert.deepEqual(found, [[], ['東京で買い物をする']]);
  });

  for (const [query, found, others] of CASES) {
    it(`finds ${found.join(', ') || 'nothing'} for ${query.slice(0, 20)}`, () => {
      assert.deepEqual(search(query, [...others, ...found]), found);
    });
  }
});
