// Goal: only a crowd whose data is at risk warns, and only once. Method: the oldest of five browsers is replaced again
// and again, slowly enough for every repair. A page warns once for each network, so each test has a network of its own.
import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'mocha';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { restoredStubs } from '../support/stubs.ts';
import { World } from '../support/world.ts';

const PAUSE_MS = 8_000;

class Page extends World {
  readonly people: Tabring[] = [];

  constructor(join: JoinOptions) {
    super({ slotCount: 1, join: { role: 'member', ...join } });
  }

  get isCrowd(): boolean {
    return this.sim.members.some(({ peer }) => peer?.roster.isCrowd);
  }

  async arrive(count: number): Promise<void> {
    this.people.push(...(await this.joinAll(count)));
    await this.sim.sleep(PAUSE_MS);
  }

  async closeOldest(): Promise<void> {
    this.sim.close(this.people.shift()!);
    await this.sim.sleep(PAUSE_MS);
  }

  async turnOver(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.closeOldest();
      await this.arrive(1);
    }
  }

  async becomeCrowd(): Promise<void> {
    await this.arrive(5);
    await this.turnOver(5);
  }
}

describe('the warning of a crowd', () => {
  const stubs = restoredStubs();
  let warnings: string[] = [];

  beforeEach(() => {
    warnings = [];
    stubs.replace(console, 'warn', (text: string) => void warnings.push(text));
  });

  it('comes once with four replicas, and names both remedies', async () => {
    const page = new Page({ network: 'crowd of four' });
    await page.sim.drive(() => page.becomeCrowd());
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, /"crowd of four".*replicationDegree: 6, or add a vault/);

    await page.sim.drive(() => page.turnOver(3));
    assert.equal(warnings.length, 1);
  });

  it('does not come in a meeting that has a latecomer, and ends', async () => {
    const page = new Page({ network: 'meeting' });
    await page.sim.drive(async () => {
      await page.arrive(5);
      await page.turnOver(1);
      while (page.people.length > 1) await page.closeOldest();
    });
    assert.deepEqual(warnings, []);
  });

  it('does not come with six replicas', async () => {
    const page = new Page({ network: 'crowd of six', replicationDegree: 6 });
    await page.sim.drive(() => page.becomeCrowd());
    assert.ok(page.isCrowd);
    assert.deepEqual(warnings, []);
  });

  it('does not come with a vault', async () => {
    const page = new Page({ network: 'crowd with a vault', vault: true, secret: 'their secret' });
    await page.sim.drive(() => page.becomeCrowd());
    assert.deepEqual(warnings, []);
  });

  it('does not come with an always-on peer, even to a newcomer while that peer is down', async () => {
    const page = new Page({ network: 'crowd with an always-on peer' });
    await page.sim.drive(async () => {
      const alwaysOn = await page.join({ role: 'always-on' });
      await page.becomeCrowd();
      assert.ok(page.isCrowd);

      page.sim.crash(alwaysOn);
      await page.sim.sleep(PAUSE_MS);
      await page.turnOver(3);
    });
    assert.deepEqual(warnings, []);
  });
});
