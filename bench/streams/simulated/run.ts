// The former command of `npm run bench -- relay-tree`.
import { main } from '../../command.ts';

await main(['relay-tree', ...process.argv.slice(2)]);
