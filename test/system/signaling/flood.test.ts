import { describe, it } from 'node:test';
import { checkFlood } from './flood.ts';

describe('the signaling server', () => {
  it('stays up and fair when 200 pages flood it', () => checkFlood(200));
});
