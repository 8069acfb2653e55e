import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, describe, it } from 'node:test';
import { build } from 'vite';
import { long } from '../../support/scale.ts';
import { NO_GRACE, withLab, type Tab } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';

const PAGE = '<!doctype html><title>Tickets</title><script type="module" src="/main.js"></script>';

const MAIN = `
import { Tabring } from 'tabring';
import { objects, RingObject } from 'tabring/objects';

class TicketMachine extends RingObject {
  static type = 'tickets';
  static create = () => ({ count: 0 });
  static reads = ['count'];
  draw() { return ++this.state.count; }
  count() { return this.state.count; }
}

const query = new URLSearchParams(location.search);
const ring = await Tabring.join({ network: 'tickets', signaling: query.get('signaling'), role: query.get('role') });
const space = objects(ring, { classes: [TicketMachine] });
const machine = space.get(TicketMachine, 'door');
window.app = {
  className: TicketMachine.name,
  machine,
  isHost: async () => (await space.inspect(machine)).host === ring.id,
};
`;

declare const app: {
  readonly className: string;
  readonly machine: { draw(): Promise<number>; count(): Promise<number> };
  isHost(): Promise<boolean>;
};

declare const killHost: () => Promise<void>;

// services/objects/scenarios/failover.test.ts runs each call once while its host is killed.
long(describe)('objects from the packed package, in a production build', () => {
  const folder = createProject({ 'index.html': PAGE, 'main.js': MAIN });
  before(() => build({ root: folder, configFile: false, logLevel: 'error' }));

  it('count each call of one browser once, while the host in another is killed', () =>
    withLab({ folder: join(folder, 'dist'), ...NO_GRACE }, async lab => {
      const open = async (role: string): Promise<Tab> => {
        const query = new URLSearchParams({ signaling: lab.signaling.url, role });
        const tab = await (await lab.launch()).openTab(`/?${query}`);
        await tab.waitFor(() => 'app' in window, { timeoutMs: 30_000 });
        return tab;
      };
      // The host is a guest: of two browsers with replicas, neither would have a majority alone.
      const caller = await open('member');
      const host = await open('guest');
      assert.notEqual(await host.evaluate(() => app.className), 'TicketMachine');
      assert.equal(await host.evaluate(() => app.machine.draw()), 1);
      assert.equal(await host.evaluate(() => app.isHost()), true);

      await caller.page.exposeFunction('killHost', () => host.kill());
      const numbers = await caller.evaluate(async () => {
        const drawn = [await app.machine.draw()];
        if (await app.isHost()) throw new Error('the caller must not be the host yet');
        const state = { isKilled: false };
        void killHost().then(() => (state.isKilled = true));
        const drawFive = (): Promise<number[]> =>
          Promise.all([1, 2, 3, 4, 5].map(() => app.machine.draw()));
        while (!state.isKilled) drawn.push(...(await drawFive()));
        return [...drawn, ...(await drawFive())];
      });
      assert.deepEqual(
        numbers,
        numbers.map((_, i) => i + 2),
      );
      assert.equal(await caller.evaluate(() => app.machine.count()), numbers.length + 1);
      assert.equal(await caller.evaluate(() => app.isHost()), true);
    }));
});
