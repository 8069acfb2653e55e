import { expect } from 'chai';
import { createElement, type ReactNode } from 'react';
import { createRoot } from 'react-dom/client';
import { TabRing } from '../../src/elements/index.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { useRing } from '../../src/react/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { until } from '../services/collections/tasks.ts';

/** Shows one group at a time, and resolves to its ring. */
type Screen = { show(options: JoinOptions): Promise<Tabring>; remove(): void };

function reactScreen(): Screen {
  const root = createRoot(document.createElement('main'));
  const Group = (props: { options: JoinOptions; onRing(ring: Tabring): void }): ReactNode => {
    const { ring } = useRing(props.options);
    if (ring) props.onRing(ring);
    return null;
  };
  return {
    show: options => new Promise(onRing => root.render(createElement(Group, { options, onRing }))),
    remove: () => root.unmount(),
  };
}

function elementScreen(): Screen {
  const element = new TabRing();
  return {
    show: options => document.body.appendChild(Object.assign(element, options)).ready,
    remove: () => element.remove(),
  };
}

/** Keeps the outbox from being sent, as a missing network does, until the result is called. */
function holdOutbox({ storagePrefix }: Tabring): Promise<() => void> {
  return new Promise(resolve => {
    const held = (): Promise<void> => new Promise(release => resolve(release));
    // A holder that does not answer counts as suspended, and loses the lock.
    const calls = new BroadcastChannel(`${storagePrefix}offline/holder`);
    calls.onmessage = () => calls.postMessage('pong');
    void navigator.locks.request(`${storagePrefix}offline`, held).finally(() => calls.close());
  });
}

for (const [name, screenOf, end] of [
  ['useRing', reactScreen, 'they are sent'],
  ['<tab-ring>', elementScreen, 'it is forgotten'],
] as const) {
  describe(`a ring of ${name} with unsent edits`, () => {
    const network = `groups-${crypto.randomUUID()}`;
    const [trip, flat] = ['trip', 'flat'].map(secret => ({ network, secret }));
    after(async function () {
      this.timeout(30_000);
      await Promise.all([trip!, flat!].map(group => Tabring.forget({ ...group, force: true })));
    });

    it(`stays open beside another group of its name until ${end}`, async function () {
      this.timeout(60_000);
      const screen = screenOf();
      const ring = await screen.show(trip!);
      const rows = collection(ring, 'rows', { offline: true });
      await rows.localRows();
      const release = await holdOutbox(ring);
      await rows.insert({ id: 'tickets' });

      const other = await screen.show(flat!);
      screen.remove();
      await until(() => other.status === 'left');
      expect(await Promise.all([trip!, flat!].map(Tabring.pending))).to.deep.equal([1, 0]);
      // A ring that is being closed would be replaced.
      const again = screenOf();
      expect(await again.show(trip!)).to.equal(ring);
      again.remove();

      if (end === 'they are sent') release();
      else await Tabring.forget({ ...trip!, force: true }).finally(release);
      await until(() => ring.status === 'left');
      expect(await Tabring.pending(trip!)).to.equal(0);
    });
  });
}
