import { upkeep } from './upkeep.ts';

/**
 * Goal: what peers say too late, too early or by hearsay changes nothing that is theirs alone to
 * say. Method: whole peers, with every message that matters delivered by hand.
 */
describe('the upkeep of the ring', () => {
  for (const { name, run } of upkeep) it(name, run);
});
