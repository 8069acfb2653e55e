import { expect } from 'chai';
import * as fc from 'fast-check';
import { ChunkJoiner, chunksOf } from '../../../../src/services/access/channels/chunks.ts';
import { checkClientsUrl } from '../../../../src/services/access/channels/clients-url.ts';
import { localChannels } from '../../../../src/services/access/channels/local.ts';
import { ringAcceptor } from '../../../../src/services/access/channels/ring-acceptor.ts';
import { parseServerMessage } from '../../../../src/services/access/channels/signal.ts';
import { webRtcDialer } from '../../../../src/services/access/channels/webrtc-dialer.ts';
import {
  CHANNEL_CASES,
  patterned,
  Probe,
  runChannelCase,
  scriptedGateway,
} from '../../../support/conformance/channel.ts';

const SEEDED = { seed: 50, numRuns: 200 };

describe('a local channel', () => {
  const accept = scriptedGateway();
  const dial = () => {
    const { client, gateway } = localChannels();
    accept(gateway);
    return Promise.resolve(client);
  };
  for (const name of Object.keys(CHANNEL_CASES)) it(name, () => runChannelCase(name, dial));

  it('keeps the frames and the close that come before listen', async () => {
    const { client, gateway } = localChannels();
    client.send(Uint8Array.of(1));
    client.send(Uint8Array.of(2));
    client.close();
    await new Promise(resolve => setTimeout(resolve));
    expect(await new Probe(gateway).rest()).to.deep.equal([Uint8Array.of(1), Uint8Array.of(2)]);
  });
});

describe('the chunks of a WebRTC channel', () => {
  it('join into the frames that were cut', async () => {
    const size = fc.oneof(fc.nat(20), fc.integer({ min: 65_520, max: 65_540 }), fc.nat(200_000));
    const joins = (sizes: number[]): void => {
      const [joiner, frames] = [new ChunkJoiner(), sizes.map(patterned)];
      const taken = frames.flatMap(frame => [...chunksOf(frame)]).map(c => joiner.take(c, 200_000));
      const joined = taken.filter(frame => frame !== 'more') as Uint8Array[];
      expect(joined.map((frame, i) => Buffer.compare(frame, frames[i]!))).to.eql(
        sizes.map(() => 0),
      );
    };
    await fc.assert(fc.property(fc.array(size, { maxLength: 3 }), joins), {
      ...SEEDED,
      numRuns: 50,
    });
  });

  it('never give a frame above the limit, whatever arrives', async () => {
    const header = fc.nat(24).map(length => [0, 0, 0, length]);
    const chunk = fc
      .tuple(fc.oneof(header, fc.constant([])), fc.uint8Array({ maxLength: 20 }))
      .map(([head, body]) => Uint8Array.of(...head, ...body));
    const isBounded = (chunks: Uint8Array[]): boolean => {
      const joiner = new ChunkJoiner();
      return chunks
        .map(c => joiner.take(c, 16))
        .every(f => typeof f === 'string' || f.length <= 16);
    };
    await fc.assert(fc.property(fc.array(chunk), isBounded), SEEDED);
  });

  it('refuse an oversized frame by its first chunk', () => {
    const [first] = chunksOf(patterned(100_000));
    expect(new ChunkJoiner().take(first!, 99_999)).to.equal('invalid');
  });
});

describe('a message of the signaling server', () => {
  const offer = (sdp: unknown): string =>
    JSON.stringify({ type: 'OFFER', src: 'a', payload: { sdp } });

  it('is refused if it offers anything but one data channel', () => {
    const data = 'v=0\r\nm=application 9\r\n';
    expect(parseServerMessage(offer(data))).to.deep.equal(JSON.parse(offer(data)));
    for (const sdp of ['v=0', `${data}m=video 9`, data + data, data.padEnd(20_000), 1]) {
      expect(parseServerMessage(offer(sdp))).to.equal(null);
    }
  });

  it('is null for any other payload or text', async () => {
    const type = fc.constantFrom('OFFER', 'ANSWER', 'CANDIDATE', 'constructor');
    const message = fc.record({ type, src: fc.string(), payload: fc.jsonValue() });
    const data = fc.oneof(
      message.map(value => JSON.stringify(value)),
      fc.json(),
      fc.anything(),
    );
    await fc.assert(
      fc.property(data, given => parseServerMessage(given) === null),
      SEEDED,
    );
  });
});

describe('the options of channels', () => {
  it('give both ends the same form of a URL', () => {
    expect(checkClientsUrl('url', 'WSS://Example.org:443')).to.equal('wss://example.org/');
    expect(checkClientsUrl('url', 'ws://[::1]:81/a')).to.equal('ws://[::1]:81/a');
  });

  it('refuse a URL without TLS on another machine', () => {
    const plain = ['ws://example.org', 'ws://127.0.0.1.example.org', 'https://example.org'];
    for (const url of [...plain, 'wss://a:b@example.org', 'wss://example.org/#', '/clients', 5]) {
      expect(() => checkClientsUrl('url', url)).to.throw(/^url must be a wss: URL/);
    }
  });

  it('point a program without WebRTC to WebSockets', () => {
    const options = { signaling: 'http://127.0.0.1', address: 'a', onError: () => {} };
    expect(() => webRtcDialer(options)).to.throw(/connect with the url of an always-on peer/);
  });

  it('tell a gateway that no other page can reach it', () => {
    const errors: unknown[] = [];
    const ring = { contactOptions: { signaling: null, iceServers: null } };
    ringAcceptor(ring, 'a', error => errors.push(error))(() => {})();
    expect(errors.map(String).join()).to.match(/^TabringError: .*pass signaling to Tabring.join/);
  });
});
