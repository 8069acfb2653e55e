import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { ROOT } from '../../scripts/root.ts';

const DIRECT = /\b(ring|store)\s*\.(transaction|commit)\(/;
const COMMENTS_AND_TEXTS = /\/\*[^]*?\*\/|\/\/.*|'.*?'|`.*?`/g;

it('services begin their transactions through `asService`, so that none is refused as nested', () => {
  const files = ['src/kit', 'src/services', 'src/apps'].flatMap(folder =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('.ts'))
      .map(name => join(folder, name)),
  );
  const codeOf = (file: string): string =>
    readFileSync(join(ROOT, file), 'utf8').replace(COMMENTS_AND_TEXTS, '');
  assert.deepEqual(
    files.filter(file => DIRECT.test(codeOf(file))),
    [],
  );
});
