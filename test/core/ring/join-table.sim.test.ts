import { joinTable } from './join-table.ts';

/**
 * Goal: every interleaving of the join table ends as the table says, and no two peers claim the
 * same identifiers on the way there. Method: whole peers, with every message delivered by hand.
 */
describe('the join table', () => {
  for (const { name, run } of joinTable) it(name, run);
});
