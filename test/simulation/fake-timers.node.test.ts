import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import { JSDOM } from 'jsdom';

/*
 * Goal: the simulator runs in the setting of an application's unit tests. Method: the globals of jsdom replace those of
 * Node, and every timer is stopped, before the library is loaded.
 */

const FROM_JSDOM = [
  ...['window', 'document', 'navigator', 'location', 'localStorage', 'sessionStorage', 'self'],
  ...['Event', 'EventTarget', 'CustomEvent', 'MessageEvent', 'DOMException', 'Blob'],
  ...['AbortController', 'AbortSignal'],
];

describe('a simulation under jsdom and fake timers', () => {
  const { window } = new JSDOM('', { url: 'http://localhost/' });

  before(() => {
    for (const name of FROM_JSDOM) {
      const value: unknown = Reflect.get(window, name);
      Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
    }
  });
  after(() => window.close());

  it('runs peers, collections and a client', async () => {
    mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] });
    const microtasks = mock.method(globalThis, 'queueMicrotask', () => {});
    try {
      const { Simulation } = await import('../../src/simulation/index.ts');
      const { collection } = await import('../../src/services/collections/index.ts');
      const { allow, serve } = await import('../../src/services/access/gateway/index.ts');
      const simulation = new Simulation({ seed: 1, slotCount: 4 });
      const row = await simulation.drive(async () => {
        const first = await simulation.join({ network: 'notes', role: 'always-on' });
        const second = await simulation.join({ network: 'notes' });
        const rules = [allow(collection(first, 'notes'), { read: 'reader', insert: 'writer' })];
        const gateway = await serve(first, { rules });
        await gateway.create();
        const client = await gateway.connect();
        await client.accept(await gateway.invite({ level: 'writer' }));
        await collection(client, 'notes').insert({ id: 'a' });
        simulation.crash(second);
        return collection(await simulation.reload(second), 'notes').get('a');
      });
      assert.deepEqual(row, { id: 'a' });
    } finally {
      microtasks.mock.restore();
      mock.timers.reset();
    }
  });
});
