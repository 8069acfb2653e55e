import { expect } from 'chai';
import type { Id } from '../../src/core/kernel/identifier.ts';
import type { PeerConfig } from '../../src/core/peer/contract.ts';
import { pageClock } from '../../src/runtime/clock.ts';
import { HostedPeer } from '../../src/runtime/hosted-peer.ts';
import type { LinkNegotiation } from '../../src/runtime/link/link.ts';
import { PagePeers } from '../../src/runtime/page-peers.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { until } from '../support/promises.ts';

const NEVER = new AbortController().signal;

/** A page that ends before it can answer an offer. */
class EndingPage extends PagePeers {
  hasOffer = false;

  override negotiate(): LinkNegotiation {
    return { link: new Promise(() => {}), signal: () => (this.hasOffer = true), cancel() {} };
  }
}

describe('HostedPeer', () => {
  const runs: HostedPeer[] = [];

  afterEach(() => {
    for (const run of runs.splice(0)) run.stop();
  });

  async function open(
    page: PagePeers,
    config: PeerConfig = {},
    disk = new MemoryDisk(),
  ): Promise<HostedPeer> {
    const store = new MemoryStore(disk);
    const run = new HostedPeer({
      network: 'test',
      clock: pageClock(),
      iceServers: [],
      config,
      page,
      store,
      image: await store.open(),
      onEvent: () => undefined,
      onStoreFull: () => undefined,
      onStoreRoom: () => undefined,
      onRestart: () => undefined,
      onFatal: () => undefined,
    });
    runs.push(run);
    return run;
  }

  /** A founder, and another with half of the cells, which it has. */
  async function openTwo(
    config: PeerConfig = {},
    page = new PagePeers(),
  ): Promise<[HostedPeer, HostedPeer]> {
    const founder = await open(page);
    const terms = { degree: 3, slotCount: 16, founder: founder.id, foundedAtMs: 1 };
    founder.found(terms, 0 as Id);
    const other = await open(page, config);
    await page.introduce(founder, other);
    expect(await other.join(NEVER)).to.equal(true);
    await until(() => other.isSettled, 10);
    return [founder, other];
  }

  it('says after leaving that others have everything when they do', async () => {
    const [, other] = await openTwo();
    expect(await other.leave(NEVER)).to.equal(true);
  });

  it('says that they do not when it gave up before: the store has to stay', async () => {
    const [, other] = await openTwo({ replicas: { drainMs: 0 } });
    expect(await other.leave(NEVER)).to.equal(false);
  });

  it('lets the one before it hand everything over, though it is alone on the ring already', async () => {
    const [founder, other] = await openTwo();
    const left = other.leave(NEVER).then(isComplete => {
      other.stopWithGoodbye();
      return isComplete;
    });
    await until(() => founder.driver.peer.ring.state.isAlone, 0);
    const isLastComplete = await founder.leave(NEVER);
    expect([await left, isLastComplete]).to.deep.equal([true, false]);
  });

  it('gets its place from a peer whose offer was made before it moved into that page', async () => {
    const [page, ending, disk] = [new PagePeers('auto'), new EndingPage('never'), new MemoryDisk()];
    const [contact, owner] = await openTwo({}, page);
    const position = (owner.position - 1) as Id;
    const askForPlace = async (home: PagePeers): Promise<HostedPeer> => {
      const run = await open(home, {}, disk);
      await page.introduce(contact, run);
      run.driver.step({ type: 'command', command: { type: 'join', position } });
      return run;
    };
    const former = await askForPlace(ending);
    await until(() => ending.hasOffer, 10);
    former.stop();
    const adopted = await askForPlace(page);
    await until(() => adopted.driver.peer.ring.state.standing !== 'joining', 10);
    expect([adopted.hasPlace, adopted.position]).to.deep.equal([true, position]);
  });
});
