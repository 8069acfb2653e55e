import { expect } from 'chai';
import { objects, RingObject } from '../../../src/services/objects/index.ts';
import { withStaleReplica } from '../../support/stale-replica.ts';

describe("a method that reads its host's outdated replica", () => {
  for (const ending of ['returns', 'throws']) {
    it(`leaves no state, post or reply of that run, if it ${ending}`, () =>
      withStaleReplica(async (ring, makeStale, sim) => {
        const seen: unknown[] = [];
        class Log extends RingObject<{ lines: string[] }> {
          static type = 'log';
          static create = () => ({ lines: [] });

          add(line: string): string[] {
            this.state.lines.push(line);
            return this.state.lines;
          }

          async copy(): Promise<string> {
            const text = (await this.tx.get<string>('key')) ?? '';
            seen.push(text);
            this.add(text);
            this.post(this.ref).add(`posted ${text}`);
            if (text === 'old' && ending === 'throws') throw new Error('outdated');
            return text;
          }
        }
        const space = objects(ring, { classes: [Log] });
        const log = space.get(Log, 'log');
        await log.add('first');
        await makeStale('key');
        expect(await log.copy()).to.equal('new');
        expect(seen).to.deep.equal(['old', 'new']);
        await sim.sleep(3_000);
        expect(await log.add('last')).to.deep.equal(['first', 'new', 'posted new', 'last']);
      }));
  }
});
