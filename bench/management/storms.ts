// The former command of `npm run sim -- management`. The storm is a test, so this file does not import it.
import { spawnSync } from 'node:child_process';
import { ROOT } from '../../scripts/root.ts';

const args = ['run', '--silent', 'sim', '--', 'management', ...process.argv.slice(2)];
process.exitCode = spawnSync('npm', args, { cwd: ROOT, stdio: 'inherit' }).status ?? 1;
