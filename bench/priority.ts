// The former command of `npm run bench -- priority`.
import { main } from './command.ts';

await main(['priority', ...process.argv.slice(2)]);
