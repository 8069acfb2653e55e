import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { isLong, long } from '../../support/scale.ts';
import type { Tab } from '../tabs/harness.ts';
import { addOne, joinCounter, readCount } from './counter.ts';
import { Deployment, statusOf, WITH_NGINX_AND_DATABASE } from './deployment.ts';

/*
 * Goal: with two processes and one database, no confirmed write is lost and no read is stale. Method: two devices read
 * and raise a counter without a pause, while each process and the database are killed. At the end a new device reads it.
 */

const ROUND_COUNT = isLong ? 10 : 1;
const HANG_MS = 60_000;

/** The calls of all tabs, checked against each other. */
class History {
  readonly faults: string[] = [];
  /** Each write that was confirmed. */
  readonly writes: { tab: Tab; count: number; beganMs: number; endedMs: number }[] = [];
  failedCount = 0;
  /** The highest count that a call has returned. */
  highest = 0;
  #isOver = false;
  readonly #loops: Promise<void>[];

  constructor(tabs: readonly Tab[]) {
    this.#loops = tabs.map(async tab => {
      while (!this.#isOver) {
        await this.#call(tab, readCount);
        await this.#call(tab, addOne);
      }
    });
  }

  /** Waits until each of the tabs has begun and confirmed a write. Resolves to the time until the first one. */
  async untilWritten(tabs: readonly Tab[]): Promise<number> {
    const nowMs = performance.now();
    const since = () => this.writes.filter(({ beganMs }) => beganMs > nowMs);
    const haveAll = () => tabs.every(tab => since().some(write => write.tab === tab));
    assert.ok(await untilTrue(haveAll, Boolean, HANG_MS), 'the tabs do not write again');
    return Math.round(since()[0]!.endedMs - nowMs);
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Closes the tabs, and checks the count that a new device finds. */
  async check(tabs: readonly Tab[], newcomer: Tab): Promise<void> {
    this.stop();
    await Promise.all(this.#loops);
    for (const tab of tabs) await tab.close();
    assert.deepEqual(this.faults, []);
    assert.equal(new Set(this.writes.map(({ count }) => count)).size, this.writes.length);
    await newcomer.evaluate(joinCounter, '/signaling');
    const count = await newcomer.evaluate(readCount);
    assert.ok(count >= this.highest, `the vault has ${count} of ${this.highest}`);
    assert.ok(count <= this.writes.length + this.failedCount, `${count} is too much`);
  }

  async #call(tab: Tab, call: () => Promise<number>): Promise<void> {
    const [least, beganMs] = [this.highest + Number(call === addOne), performance.now()];
    try {
      const count = await tab.evaluate(call);
      if (count < least) this.faults.push(`${call.name} gave ${count}, expected ${least} or more`);
      this.highest = Math.max(this.highest, count);
      if (call === addOne) this.writes.push({ tab, count, beganMs, endedMs: performance.now() });
    } catch (error) {
      if (String(error).includes('TabringError')) this.failedCount += 1;
      else this.faults.push(String(error));
      if (this.faults.length > 0) this.stop();
    }
  }
}

describe('two processes and their database that are killed in turn', () => {
  // recipes.node.test.ts kills each process, and signaling/vault-postgres.test.ts the database.
  long(it)('keep a counter behind nginx', WITH_NGINX_AND_DATABASE, t =>
    Deployment.run(async deployment => {
      const { site, processes, postgres } = await deployment.several();
      const tabs = [await deployment.device(site), await deployment.device(site)];
      for (const tab of tabs) await tab.evaluate(joinCounter, '/signaling');
      const history = new History(tabs);
      t.after(() => history.stop());
      await history.untilWritten(tabs);
      const pausesMs: number[] = [];
      for (let round = 0; round < ROUND_COUNT; round++) {
        for (const one of processes) {
          const { pages } = await statusOf(one.server);
          await one.server.stop('SIGKILL');
          const pauseMs = await history.untilWritten(tabs);
          if (pages! > 0) pausesMs.push(pauseMs);
          await one.restart();
        }
        await postgres.kill();
        await postgres.start();
        await history.untilWritten(tabs);
      }
      await history.check(tabs, await deployment.device(site));
      assert.ok(pausesMs.length > 0, 'no killed process had a tab');
      t.diagnostic(`${history.writes.length} writes, ${history.failedCount} failed calls`);
      t.diagnostic(`first write after a kill: ${pausesMs.sort((a, b) => a - b).join(', ')} ms`);
    }),
  );

  long(it)('keep a counter whose tabs reach different processes', WITH_NGINX_AND_DATABASE, t =>
    Deployment.run(async deployment => {
      const { site, processes, postgres } = await deployment.several();
      const tabs = [await deployment.device(site), await deployment.device(site)];
      for (const [i, tab] of tabs.entries()) {
        await tab.evaluate(joinCounter, processes[i]!.server.url);
      }
      const history = new History(tabs);
      t.after(() => history.stop());
      // Only a tab whose rival has no process is sure to write.
      const untilTakenOver = async (): Promise<void> => {
        const before = await moveCount(processes.map(one => one.server.url));
        const now = () => moveCount(processes.map(one => one.server.url));
        const count = await untilTrue(now, moves => moves >= before + 2, HANG_MS);
        assert.ok(count >= before + 2, 'the processes do not take the vault from each other');
      };
      for (let round = 0; round < ROUND_COUNT; round++) {
        for (const [i, one] of processes.entries()) {
          await untilTakenOver();
          await one.server.stop('SIGKILL');
          await history.untilWritten([tabs[1 - i]!]);
          await one.restart();
        }
        await untilTakenOver();
        await postgres.kill();
        await postgres.start();
      }
      await history.check(tabs, await deployment.device(site));
      t.diagnostic(`${history.writes.length} writes, ${history.failedCount} failed calls`);
    }),
  );
});

/** How often these processes have lost a vault to another. */
async function moveCount(urls: readonly string[]): Promise<number> {
  const texts = await Promise.all(urls.map(async url => (await fetch(`${url}/metrics`)).text()));
  return texts.reduce((sum, text) => sum + Number(/"vault-moved"\} (\d+)/.exec(text)?.[1] ?? 0), 0);
}
