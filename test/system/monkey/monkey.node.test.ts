import { it } from 'node:test';
import { isLong, long } from '../../support/scale.ts';
import { runMonkey } from './monkey.ts';
import { runSuspension } from './suspension.ts';

const SECONDS = isLong ? 60 : 10;

it(`a React application with a router keeps its rows and its progress for ${SECONDS} s (seed 1)`, async () => {
  console.log(await runMonkey({ seed: 1, app: 'react', seconds: SECONDS }));
});

// `kit/watched-lock.page` takes an upload from a suspended tab, and `tabs/lifecycle/frozen` stops a real tab in one.
long(it)(
  'edits and photos arrive once each beside a tab that is suspended with its locks during an upload',
  async () => {
    console.log(await runSuspension({ seed: 1, isLineStalled: true }));
  },
);

long(it)(
  `a site of three pages keeps its rows and its progress for ${SECONDS} s (seed 2)`,
  async () => {
    console.log(await runMonkey({ seed: 2, app: 'site', seconds: SECONDS }));
  },
);

long(it)(
  `phones that lock keep their rows and their progress for ${SECONDS} s (seed 3)`,
  async () => {
    console.log(await runMonkey({ seed: 3, app: 'react', seconds: SECONDS, phones: true }));
  },
);
