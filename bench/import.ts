// The former command of `npm run bench -- import`.
import { main } from './command.ts';

await main(['import', ...process.argv.slice(2)]);
