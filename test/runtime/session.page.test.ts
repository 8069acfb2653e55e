import { expect } from 'chai';
import { TabringError } from '../../src/core/kernel/errors.ts';
import { BroadcastBootstrap } from '../../src/runtime/bootstrap/broadcast-bootstrap.ts';
import { pageClock } from '../../src/runtime/clock.ts';
import { PageSession } from '../../src/runtime/session.ts';
import { OwnStore } from '../../src/runtime/store/own-store.ts';
import { expectCode } from '../support/errors.ts';

const ignore = (): void => {};

/** A session whose signaling server never names its ICE servers. */
function sessionOf(
  network: string,
  bootstrap = new BroadcastBootstrap({ network, localLinks: 'always' }),
): PageSession {
  bootstrap.iceServers = () => new Promise(ignore);
  return new PageSession({
    network,
    degree: 4,
    slotCount: 16,
    clock: pageClock(),
    iceServers: null,
    localLinks: 'always',
    bootstrap,
    store: new OwnStore({ network, kind: 'memory' }),
    ...{ onEvent: ignore, onAdoption: ignore, onHostedChanged: ignore, onTrace: ignore },
    ...{ onStoreProblem: reportError, onStoreRoom: ignore, onRestart: ignore, onOtherRing: ignore },
    ...{ onFatal: reportError, onOtherRelease: reportError },
  });
}

describe('Session', () => {
  it('joins a tab of its own browser without waiting for ICE servers', async () => {
    const network = `session-${crypto.randomUUID()}`;
    const [first, second] = [sessionOf(network), sessionOf(network)];
    try {
      for (const session of [first, second]) await session.start(AbortSignal.timeout(10_000));
      const { succ } = second.driver!.peer.ring.state;
      expect(succ.peer).to.equal(first.driver!.peer.ring.state.self.peer);
    } finally {
      await Promise.all([first.end(), second.end()]);
    }
  });

  it('founds no empty network during an outage, if the store that had the majority is gone', async () => {
    const network = `session-${crypto.randomUUID()}`;
    const bootstrap = new BroadcastBootstrap({ network, localLinks: 'always' });
    const outage = new TabringError('signaling-unreachable', 'the server is down');
    bootstrap.introduce = () => Promise.resolve({ role: 'founder', outage });

    const session = sessionOf(network, bootstrap);
    try {
      await expectCode(session.start(AbortSignal.timeout(10_000)), 'signaling-unreachable');
    } finally {
      await session.end();
    }
  });
});
