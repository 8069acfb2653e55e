import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  SIGNAL_CHARS_MAX,
  type Link,
  type LinkNegotiation,
} from '../../../src/runtime/link/link.ts';
import { negotiateSimplePeer } from '../../../src/runtime/link/simple-peer-link.ts';
import {
  expectCarried,
  filled,
  nextTasks,
  runLinkConformance,
  watchEnd,
  type LinkPair,
} from '../../support/conformance/link.ts';
import { Cleanup } from '../bootstrap/pages.ts';
import { expectCode, tabringErrorOf } from '../../support/errors.ts';
import {
  DIRECT,
  negotiatePair,
  TIMEOUT_MS,
  failConnection,
  recordConnections,
  setConnectionState,
} from './connections.ts';

const cleanup = new Cleanup();

/** The links of two negotiations, which are closed after the test. */
async function linksOf(pair: ReturnType<typeof negotiatePair>): Promise<[Link, Link]> {
  const [a, b] = await Promise.all([pair.initiator.link, pair.responder.link]);
  return [cleanup.add(a), cleanup.add(b)];
}

/** A negotiation whose signals reach nobody. */
function negotiateAlone(isInitiator: boolean, timeoutMs = TIMEOUT_MS): LinkNegotiation {
  return negotiateSimplePeer({ isInitiator, iceServers: [], timeoutMs, onSignal: () => {} });
}

async function makePair(): Promise<LinkPair & { connections: RTCPeerConnection[] }> {
  const { connections, channels, stop } = recordConnections();
  const pair = negotiatePair();
  stop();
  return {
    links: await linksOf(pair),
    sendRaw: data => (channels[0] as { send(data: unknown): void }).send(data),
    break: () => failConnection(connections[0]!),
    connections,
  };
}

async function expectWorks([a, b]: readonly [Link, Link]): Promise<void> {
  await Promise.all([
    expectCarried(a, b, filled(100_000, 1)),
    expectCarried(b, a, filled(100_000, 2)),
  ]);
}

runLinkConformance('SimplePeerLink', makePair);

describe('negotiateSimplePeer', () => {
  afterEach(() => cleanup.run());

  it('opens a link of its kind', async () => {
    const { links } = await makePair();
    expect(links.map(link => link.kind)).to.deep.equal(['simple-peer', 'simple-peer']);
    await expectWorks(links);
  });

  it('leaves no periodic timer that would wake a page at rest', async () => {
    const { setInterval, clearInterval } = window;
    const running = new Set<unknown>();
    let startedCount = 0;
    Object.assign(window, {
      setInterval(callback: () => void, delayMs: number) {
        const timer = setInterval(callback, delayMs);
        startedCount += 1;
        running.add(timer);
        return timer;
      },
      clearInterval(timer: number) {
        running.delete(timer);
        clearInterval(timer);
      },
    });

    try {
      await expectWorks((await makePair()).links);
    } finally {
      Object.assign(window, { setInterval, clearInterval });
    }
    expect([startedCount, running.size]).to.deep.equal([2, 0]);
  });

  it('ends a link whose channel is stuck in closing with its next message', async () => {
    const { channels, stop } = recordConnections();
    const pair = negotiatePair();
    stop();
    const [link] = await linksOf(pair);
    const ending = watchEnd(link);

    Object.defineProperty(channels[0], 'readyState', { value: 'closing' });
    link.send(filled(10, 1));

    expect(await ending.first).to.equal('closed-by-peer');
  });

  it('opens when signals come in reverse order and twice', async () => {
    const held: (() => void)[] = [];
    const { initiator, responder } = negotiatePair((deliver, data) => {
      held.push(() => deliver(data));
      // The offer and its candidates wait for each other, then go in reverse, each twice.
      setTimeout(() => {
        for (const send of held.splice(0).reverse()) {
          send();
          send();
        }
      }, 50);
    });
    await expectWorks(await linksOf({ initiator, responder }));
  });

  it('asks no server that it was not given', async () => {
    const configs: (RTCConfiguration | undefined)[] = [];
    const Original = RTCPeerConnection;
    globalThis.RTCPeerConnection = class extends Original {
      constructor(config?: RTCConfiguration) {
        super(config);
        configs.push(config);
      }
    };
    const { initiator, responder } = negotiatePair();
    globalThis.RTCPeerConnection = Original;
    await linksOf({ initiator, responder });
    expect(configs.map(config => config?.iceServers)).to.deep.equal([[], []]);
  });

  it('gives signals within the documented size, and a handful of them', async () => {
    const signals: string[] = [];
    const { initiator, responder } = negotiatePair((deliver, data) => {
      signals.push(data);
      deliver(data);
    });
    await linksOf({ initiator, responder });
    expect(signals.length).to.be.within(2, 20);
    for (const signal of signals) expect(signal.length).to.be.below(SIGNAL_CHARS_MAX / 8);
  });

  it('rejects with `unreachable` when nobody answers in time', async () => {
    const { initiator, responder } = negotiatePair(() => {}, { timeoutMs: 50 });
    for (const { link } of [initiator, responder]) {
      const error = await tabringErrorOf(link);
      expect(error.code).to.equal('unreachable');
      expect(error.message).to.match(/50 ms.*TURN/);
    }
  });

  it('rejects with `aborted` when cancelled, and then ignores everything', async () => {
    const held: (() => void)[] = [];
    const { initiator, responder } = negotiatePair((deliver, data) => {
      held.push(() => deliver(data));
    });
    initiator.cancel();
    initiator.cancel();
    await expectCode(initiator.link, 'aborted');
    responder.cancel();
    await expectCode(responder.link, 'aborted');
    initiator.signal('{}');
    responder.signal('junk');
    for (const send of held) send();
    await nextTasks();
  });

  it('leaves an open link alone when cancelled too late', async () => {
    const { initiator, responder } = negotiatePair();
    const links = await linksOf({ initiator, responder });
    initiator.cancel();
    responder.cancel();
    await expectWorks(links);
  });

  it('rejects with `unreachable` when both sides take the same role', async () => {
    const two = negotiateAlone(true);
    const options = { iceServers: [], timeoutMs: TIMEOUT_MS, isInitiator: true };
    const one = negotiateSimplePeer({ ...options, onSignal: data => two.signal(data) });
    expect((await tabringErrorOf(two.link)).message).to.contain('same role');
    one.cancel();
  });

  it('survives whatever text is signalled, and fails that negotiation alone (fuzzed)', async () => {
    const bystander = await makePair();
    const sdp = 'v=0\r\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n';
    const odd = fc.constantFrom<unknown>(
      null, 1, 'x', [], {}, '', sdp, `${sdp}m=audio 9 UDP/TLS/RTP/SAVPF 111\r\n`, 'candidate:1',
      'candidate:1 1 udp 2113937151 198.18.0.1 9 typ host', '0', 0, -1, 1e9, 'x'.repeat(2_000),
    ); // prettier-ignore
    const signal = fc.record(
      {
        type: fc.constantFrom('offer', 'answer', 'candidate', 'renegotiate', 'rollback', 'pranswer', 7),
        sdp: odd,
        candidate: fc.oneof(odd, fc.record({ candidate: odd, sdpMid: odd, sdpMLineIndex: odd })),
        renegotiate: odd,
        transceiverRequest: odd,
      },
      { requiredKeys: [] },
    ); // prettier-ignore
    const text = fc.oneof(
      fc.string(),
      fc.json(),
      signal.map(value => JSON.stringify(value)),
    );
    let failedCount = 0;
    const lists = fc.array(text, { minLength: 1, maxLength: 4 });
    const samples = await fc.sample(lists, { numRuns: 60, seed: 1 });
    for (const isInitiator of [true, false]) {
      for (const texts of samples) {
        const negotiation = negotiateAlone(isInitiator, 100);
        for (const one of texts) negotiation.signal(one);
        const error = await tabringErrorOf(negotiation.link);
        expect(error.code).to.equal('unreachable');
        if (!error.message.includes('100 ms')) failedCount++;
        for (const one of texts) negotiation.signal(one);
      }
    }
    expect(failedCount, 'too mild a test').to.be.above(50);
    await expectWorks(bystander.links);
  });

  it('ignores malformed signals once the link is open', async () => {
    const { initiator, responder } = negotiatePair();
    const links = await linksOf({ initiator, responder });
    const candidate = (text: string): string =>
      JSON.stringify({ type: 'candidate', candidate: { candidate: text, sdpMid: '0' } });
    for (const negotiation of [initiator, responder]) {
      negotiation.signal('junk');
      negotiation.signal(JSON.stringify({ type: 'offer', sdp: 'v=0\r\nm=application 9\r\n' }));
      negotiation.signal(candidate('nonsense'));
      negotiation.signal(candidate('candidate:1 1 udp 2113937151 198.18.0.9 9 typ host'));
    }
    await expectWorks(links);
    for (let i = 0; i < 300; i++) initiator.signal('junk');
    for (const link of links) link.close();
    for (const negotiation of [initiator, responder]) negotiation.signal(candidate('nonsense'));
  });

  it('gives up on a side that signals without end', async () => {
    const negotiation = negotiateAlone(true);
    const flood = JSON.stringify({ type: 'candidate', candidate: { candidate: '', sdpMid: '0' } });
    for (let i = 0; i < 300; i++) negotiation.signal(flood);
    await expectCode(negotiation.link, 'unreachable');
  });

  it('rejects with `unreachable` and says why when the browser makes no more connections', async () => {
    const Original = RTCPeerConnection;
    const refuse = function (): never {
      throw new DOMException('Cannot create so many PeerConnections', 'UnknownError');
    };
    globalThis.RTCPeerConnection = refuse as unknown as typeof RTCPeerConnection;
    const { initiator } = negotiatePair();
    globalThis.RTCPeerConnection = Original;
    const error = await tabringErrorOf(initiator.link);
    expect(error.code).to.equal('unreachable');
    expect(error.message).to.match(/so many PeerConnections.*500/);
    expect(error.cause).to.be.instanceOf(Error);
  });

  it('rejects with `unreachable` when an ICE server is no address', async () => {
    const { initiator } = negotiatePair(DIRECT, { iceServers: [{ urls: 'nonsense' }] });
    await expectCode(initiator.link, 'unreachable');
  });

  it('does not end the link when the connection is only `disconnected`', async () => {
    const { links, connections } = await makePair();
    const ends = links.map(watchEnd);
    let toldCount = 0;
    links[0].onDisconnected = () => (toldCount += 1);
    setConnectionState(connections[0]!, 'disconnected');
    expect(toldCount, 'told, as evidence').to.equal(1);
    await expectWorks(links);
    expect(ends.map(end => end.all)).to.deep.equal([[], []]);
  });

  it('is closed by the peer, not broken, when the other page goes elsewhere', async () => {
    const { links, connections } = await makePair();
    const end = watchEnd(links[1]);
    connections[0]!.close(); // What the browser does then: nobody closes the channel first.
    expect(await end.first).to.equal('closed-by-peer');
  });

  it('closes channels that the other side adds', async () => {
    const { links, connections } = await makePair();
    const extra = connections[0]!.createDataChannel('extra');
    await new Promise(resolve => (extra.onclose = resolve));
    await expectWorks(links);
  });

  it('closes the connection with the link, and leaves none behind when it fails', async () => {
    const { links, connections } = await makePair();
    for (const link of links) link.close();
    const recording = recordConnections();
    const { initiator, responder } = negotiatePair(() => {}, { timeoutMs: 10 });
    recording.stop();
    await tabringErrorOf(initiator.link);
    await tabringErrorOf(responder.link);
    await nextTasks();
    const states = [...connections, ...recording.connections].map(one => one.signalingState);
    expect(states).to.deep.equal(['closed', 'closed', 'closed', 'closed']);
  });
});
