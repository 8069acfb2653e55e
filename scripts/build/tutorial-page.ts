import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

const TUTORIAL = 'docs/start/tutorial.md';

/** The scripts of the tutorial's finished page, as they are printed there. */
export function tutorialScripts(): { main: string; list: string } {
  const text = readFileSync(join(ROOT, TUTORIAL), 'utf8');
  const blocks = Array.from(text.matchAll(/^```js\r?\n([^]*?)^```/gm), ([, code = '']) => code);

  // Later steps replace the files of earlier ones.
  const lastWith = (part: string): string => {
    const code = blocks.findLast(block => block.includes(part));
    if (code === undefined) throw new Error(`${TUTORIAL} has no script with "${part}"`);
    return code;
  };
  return { main: lastWith("from './list.js'"), list: lastWith('export function showList') };
}
