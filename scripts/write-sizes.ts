// `npm run sizes`: writes the sizes of the last build into the pages that quote them.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { builtKilobytes, QUOTES, SIZES_FILE } from './quoted-sizes.ts';
import { ROOT } from './root.ts';

if (!existsSync(SIZES_FILE)) {
  console.error('There is no build to measure: run `npm run build` first.');
  process.exit(1);
}

for (const { page, entry, pattern } of QUOTES) {
  const path = join(ROOT, page);
  const text = readFileSync(path, 'utf8');
  if (!pattern.test(text)) throw new Error(`${page} does not match ${pattern}`);
  const kilobytes = builtKilobytes(entry);
  writeFileSync(path, text.replace(pattern, String(kilobytes)));
  console.log(`${page}: ${entry} is ${kilobytes} kB`);
}
