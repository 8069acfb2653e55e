import { Tabring } from '../../../src/index.ts';
import { Participant, type Store } from './page.ts';

async function connect(signaling: string): Promise<Store> {
  const ring = await Tabring.join({ network: 'bench', signaling });
  return {
    write: (key, value) => ring.put(key, value),
    async writeAll(records) {
      await Promise.all(records.map(([key, value]) => ring.put(key, value)));
    },
    async until(key) {
      if ((await ring.get(key)) !== undefined) return;
      await new Promise<void>(resolve => {
        const stop = ring.observe(key, () => {
          resolve();
          queueMicrotask(() => stop()); // The first call may come before there is anything to stop.
        });
      });
    },
    leave: () => ring.leave(),
  };
}

window.participant = new Participant(connect);
