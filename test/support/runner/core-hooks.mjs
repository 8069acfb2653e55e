import { fromRoot } from './files.ts';
import { keepPart } from './parts.ts';

/** Mocha's workers run these hooks for each test file. */
export const mochaHooks = {
  beforeAll() {
    const root = this.runnable().parent;
    const [{ file }] = [...root.suites, ...root.tests];
    keepPart(root, fromRoot(file));
  },
};
