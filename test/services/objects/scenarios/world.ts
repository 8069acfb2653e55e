import { expect } from 'chai';
import type { Role, Tabring } from '../../../../src/index.ts';
import {
  objects,
  refTo,
  RingObject,
  type Remote,
  type Space,
} from '../../../../src/services/objects/index.ts';
import { isLong } from '../../../support/scale.ts';
import { World, type WorldOptions } from '../../../support/world.ts';

export { codeOf, errorOf } from '../../../support/errors.ts';

/** Each call appends a word, so the state shows which calls took effect, how often and in which order. */
export class Log extends RingObject<{ words: string[] }> {
  static type = 'log';
  static create = () => ({ words: [] });
  static reads = ['words'];

  /** Returns the position of the word, from 1. */
  add(word: string): number | Promise<number> {
    return this.state.words.push(word);
  }

  words(): string[] {
    return this.state.words;
  }
}

export const LOG = refTo(Log, 'main');

export interface Tab {
  readonly ring: Tabring;
  readonly space: Space;
  readonly log: Remote<Log>;
  /** The words for which `add` has run in this tab, whether or not they were committed. */
  readonly runs: string[];
  /** Called inside `add`, before it changes anything. */
  inMethod: ((word: string) => Promise<void> | void) | undefined;
}

/** The tabs of one scenario. */
export class Scenario extends World {
  /** Opens four rings. The last one is a member. Guests hold no replicas, and cost less to simulate. */
  async joinFour(role: Role = isLong ? 'member' : 'guest'): Promise<Tabring[]> {
    const rings = [await this.join()];
    while (rings.length < 4) rings.unshift(await this.join({ role }));
    await this.sim.sleep(role === 'member' ? 3_000 : 0);
    return rings;
  }

  /** Opens four tabs. The first hosts the log, which has the word "first". */
  async openFour(role?: Role): Promise<[Tab, Tab, Tab, Tab]> {
    const tabs = (await this.joinFour(role)).map(ring => tabOn(ring));
    await tabs[0]!.log.add('first');
    expect(await hostOf(tabs[1]!)).to.equal(tabs[0]!.ring.id);
    return tabs as [Tab, Tab, Tab, Tab];
  }

  async reload(tab: Tab): Promise<Tab> {
    const reloaded = tabOn(await this.sim.reload(tab.ring));
    await this.sim.sleep(2_000);
    return reloaded;
  }
}

/** Runs a scenario in a simulation of its own. */
export function scenario(
  run: (world: Scenario) => Promise<void>,
  options: WorldOptions = {},
): Promise<void> {
  const world = new Scenario({ slotCount: 16, hasCodec: isLong, ...options });
  return world.sim.drive(() => run(world));
}

export function tabOn(ring: Tabring): Tab {
  class TracedLog extends Log {
    override async add(word: string): Promise<number> {
      tab.runs.push(word);
      await tab.inMethod?.(word);
      return super.add(word);
    }
  }
  const space = objects(ring, { classes: [TracedLog] });
  const tab: Tab = { ring, space, log: space.get(LOG), runs: [], inMethod: undefined };
  return tab;
}

export async function hostOf({ space }: Tab): Promise<string | null> {
  return (await space.inspect(LOG)).host;
}

/** Calls `then` when the host has committed the word and its reply is about to leave. The reply is lost. */
export function loseReplyTo(host: Tab, word: string, then: () => void): void {
  const remove = host.ring.intercept({
    async request({ direction }, next) {
      const isRepeat = host.runs.includes(word);
      const reply = await next();
      if (direction === 'out' || isRepeat || !host.runs.includes(word)) return reply;
      remove();
      then();
      return new Promise<never>(() => {});
    },
  });
}
