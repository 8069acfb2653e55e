// node --import tsx bench/import.ts [LINES]: how long an import blocks the page. The target is 100 ms at most.
import { withLab } from '../scripts/lab/lab.ts';
import type {} from './pages/import.ts';
import { withBuilt } from './with-built.ts';

const PAGE = 'bench/pages/import.html';

const lineCount = Number(process.argv[2] ?? 100_000);
if (!(Number.isInteger(lineCount) && lineCount > 0)) {
  throw new Error('LINES must be a positive integer');
}
await withBuilt([PAGE], async folder => {
  await withLab({ folder }, async lab => {
    const tab = await (await lab.launch({ profile: true })).openTab(`/${PAGE}`);
    await tab.waitFor(() => window.importing !== undefined, { timeoutMs: 30_000 });
    await tab.evaluate(count => window.importing!(count), lineCount);
    await tab.waitFor(() => window.importReport !== undefined, { timeoutMs: 1_200_000 });
    console.log(`${lineCount} lines\n${await tab.evaluate(() => window.importReport)}`);
  });
});
