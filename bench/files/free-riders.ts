// The former command of `npm run bench -- free-riders`.
import { main } from '../command.ts';

await main(['free-riders', ...process.argv.slice(2)]);
