// The former command of `npm run bench -- streams`.
import { main } from '../command.ts';

await main(['streams', ...process.argv.slice(2)]);
