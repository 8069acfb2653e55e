import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RESULT_PAGES } from '../../../bench/results.ts';
import { ROOT } from '../../support/runner/files.ts';

export const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

export const filesIn = (folder: string, { recursive = false } = {}): string[] =>
  readdirSync(join(ROOT, folder), { recursive, encoding: 'utf8' }).map(name => `${folder}/${name}`);

/** The pages of `docs/`. */
export const MANUAL = filesIn('docs', { recursive: true }).filter(path => path.endsWith('.md'));

export const PAGES = [
  'README.md',
  ...RESULT_PAGES,
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'signaling/README.md',
  'scripts/build/README.md',
  'test/README.md',
  'test/services/collections/model/README.md',
  'test/system/monkey/README.md',
  ...filesIn('src', { recursive: true }).filter(path => path.endsWith('.md')),
  ...MANUAL,
];

/** A fenced code block of a page. */
export interface Block {
  readonly page: string;
  /** The page and the line, for the names of tests. */
  readonly place: string;
  readonly language: string;
  readonly code: string;
  /** The test file that a comment `<!-- tested by FILE -->` above the block names. */
  readonly testedBy: string | undefined;
  /** Whether a comment `<!-- not run: REASON -->` stands above the block. */
  readonly isExcused: boolean;
}

const BLOCK = /(?:^<!-- (.+) -->\n+)?^( *)```(\w*)\n([^]*?)^\2```/gm;

export const BLOCKS: readonly Block[] = PAGES.flatMap(page => {
  const text = read(page);
  return Array.from(text.matchAll(BLOCK), match => {
    const [, comment = '', , language = '', code = ''] = match;
    return {
      page,
      place: `${page}:${text.slice(0, match.index).split('\n').length}`,
      language,
      code,
      testedBy: /^tested by (\S+)$/.exec(comment)?.[1],
      isExcused: comment.startsWith('not run: '),
    };
  });
});

/** Whether `examples.node.test.ts` runs the block as a module. */
export const isModule = ({ language, testedBy }: Block): boolean =>
  /^[jt]sx?$/.test(language) && testedBy === undefined;

/** The blocks of a page that name this file as their test. */
export const blocksOf = (page: string): string[] =>
  BLOCKS.filter(block => block.page === page && block.testedBy).map(block => block.code);
