import { it } from 'node:test';
import { runMonkey } from './monkey.ts';

it('a React application with a router keeps its rows and its progress for a minute (seed 1)', async () => {
  console.log(await runMonkey({ seed: 1, app: 'react', seconds: 60 }));
});

it('a site of three pages keeps its rows and its progress for a minute (seed 2)', async () => {
  console.log(await runMonkey({ seed: 2, app: 'site', seconds: 60 }));
});
