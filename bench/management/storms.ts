// The former command of `npm run sim -- management`. The storm is a test, so this file does not import it.
import { spawnSync } from 'node:child_process';
import { npmCommand } from '../../scripts/npm.ts';
import { ROOT } from '../../scripts/root.ts';

const args = ['run', '--silent', 'sim', '--', 'management', ...process.argv.slice(2)];
process.exitCode = spawnSync(...npmCommand(args), { cwd: ROOT, stdio: 'inherit' }).status ?? 1;
