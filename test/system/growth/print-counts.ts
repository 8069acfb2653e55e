import { CallCounter } from './call-counter.ts';

// Prints the counts of all operations as JSON. The argument is the number of rows.
const calls = await CallCounter.start();
const { countAmong } = await import('./operations.ts');
console.log(JSON.stringify([...(await countAmong(Number(process.argv[2]), calls))]));
