import type { PeerId } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import type { History } from './history.ts';

/**
 * Reports a view in which the always-on peer lacks a majority. Users notice that only if the other owners leave within
 * the same second, which few months bring about.
 */
export function watchMajority(sim: Simulation, peer: PeerId, history: History): void {
  sim.onSend.push((_host, message) => {
    if (message.type !== 'route.forward' || message.payload.type !== 'view.chosen') return;
    for (const { view } of message.payload.groups) {
      const { owners, lineage } = view;
      const count = owners.filter(owner => owner === peer).length;
      if (lineage.id !== peer || 2 * count > owners.length) continue;
      history.report(`the always-on peer has lost its majority to ${owners.join()}`);
    }
  });
}
