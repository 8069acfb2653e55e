import { expect } from 'chai';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import type { PeerInput } from '../../src/core/peer/contract.ts';
import { encodeMessage, type PeerMessage } from '../../src/core/peer/protocol.ts';
import { Bandwidth } from '../../src/simulation/world/bandwidth.ts';
import { LinkLayer, type LinkEnd } from '../../src/simulation/world/link-layer.ts';
import { Network } from '../../src/simulation/world/network.ts';
import { Simulation } from '../../src/simulation/world/simulation.ts';
import { Timeline } from '../../src/simulation/world/timeline.ts';

/** 100 bytes in a millisecond. */
const UPLINK = { uplinkKbps: 800 };

function endOf(id: string, number: number, runner?: LinkEnd): LinkEnd {
  return { id: id as PeerId, number, links: new Map(), isOver: false, ...(runner && { runner }) };
}

/** A tab with a limited uplink, the vault's peer that it runs, and another tab. Messages have no delay. */
function world() {
  const time = new Timeline();
  const { now, at } = time;
  const bandwidth = new Bandwidth({ now, at, isLocal: (a, b) => a === b });
  const arrivals: { readonly input: PeerInput; readonly atMs: number }[] = [];
  const network = new Network({ latency: { type: 'uniform', minMs: 0, maxMs: 0 } }, 1);
  const links = new LinkLayer(network, {
    now,
    at,
    bandwidth,
    needsTunnel: () => false,
    step: (_, input) => arrivals.push({ input, atMs: now() }),
    onLinkFailed: () => {},
  });

  const tab = endOf('tab', 1);
  const vault = endOf('vault', 1, tab);
  const other = endOf('other', 2);
  links.open(tab, other);
  links.open(vault, other);
  links.open(vault, tab);
  bandwidth.set(tab.id, UPLINK);

  const send = (from: LinkEnd, to: LinkEnd, size: number, isBulk = false): (() => number) => {
    const message = { type: 'filler', bytes: new Uint8Array(size) } as unknown as PeerMessage;
    expect(encodeMessage(message).length).to.be.closeTo(size, 100);
    const input: PeerInput = { type: 'plainMessage', from: from.id, message };
    links.send(from, to.id, input, isBulk);
    return () => arrivals.find(one => one.input === input)?.atMs ?? Infinity;
  };
  return { time, links, tab, vault, other, send };
}

describe("a simulated tab's uplink", () => {
  it("carries the messages of the vault's peer, except those to its runner", () => {
    const { time, tab, vault, other, send } = world();
    const ofTab = send(tab, other, 50_000);
    const ofVault = send(vault, other, 50_000);
    const toRunner = send(vault, tab, 50_000);
    time.run(2_000);

    expect(ofTab()).to.be.closeTo(500, 2);
    expect(ofVault()).to.be.closeTo(1_000, 2);
    expect(toRunner()).to.be.below(1);
  });

  it('carries bulk, which other messages overtake after one frame', () => {
    const { time, tab, other, send } = world();
    const bulk = send(tab, other, 100_000, true);
    const small = send(tab, other, 1_000);
    time.run(2_000);

    expect(small()).to.be.closeTo(174, 2);
    expect(bulk()).to.be.closeTo(1_010, 2);
  });

  it('carries media', () => {
    const { time, links, tab, other } = world();
    let arrivalMs = Infinity;
    links.sendLossy(tab, other.id, 10_000, () => (arrivalMs = time.now()));
    time.run(2_000);

    expect(arrivalMs).to.equal(100);
  });

  it('carries what the tab writes to a vault', async () => {
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    await sim.drive(async () => {
      const ring = await sim.join({
        network: 'uplink',
        vault: true,
        secret: 'a-long-secret-for-the-simulated-uplink-0123456789',
        signaling: 'http://localhost/signaling',
      });
      await ring.put('first', 1);
      await sim.sleep(10_000);
      sim.setBandwidth(ring, UPLINK);

      const fromMs = sim.nowMs;
      await ring.put(
        'photo',
        Uint8Array.from({ length: 50_000 }, () => sim.random.below(256)),
      );
      expect(sim.nowMs - fromMs).to.be.above(500);
    });
  });
});
