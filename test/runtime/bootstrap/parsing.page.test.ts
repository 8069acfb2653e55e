import { expect } from 'chai';
import * as fc from 'fast-check';
import { TabringError } from '../../../src/core/kernel/errors.ts';
import { parseBroadcast } from '../../../src/runtime/bootstrap/broadcast-message.ts';
import { newPageId } from '../../../src/runtime/bootstrap/page-id.ts';
import { parsePeerServerMessage } from '../../../src/runtime/bootstrap/peer-server-message.ts';
import { parseSignalingAddress } from '../../../src/runtime/bootstrap/signaling-address.ts';
import {
  NotConnected,
  parseAnswer,
  parseHello,
} from '../../../src/runtime/bootstrap/signaling-answer.ts';

/** What an answer is taken for: the code of the error, or `ok`. */
function read(parse: () => unknown): string {
  try {
    parse();
    return 'ok';
  } catch (error) {
    if (error instanceof NotConnected) return 'not-connected';
    if (error instanceof TabringError) return error.code;
    throw error;
  }
}

describe('an answer of the signaling server', () => {
  const answer = (body: unknown, status = 200): string =>
    read(() => parseAnswer(status, JSON.stringify(body)));
  const refusal = (code: string) => ({ error: { code, message: 'because' } });

  it('is taken if it is of the protocol', () => {
    const good = [
      { type: 'found', renewMs: 1_000 },
      { type: 'join', members: ['a'] },
      { type: 'wait', waitMs: 200, more: 'is ignored' },
      { type: 'registered', isListed: true },
      { type: 'members', members: [] },
      { type: 'withdrawn' },
    ];
    for (const body of good) expect(answer({ protocol: 1, ...body })).to.equal('ok');
  });

  it('is invalid if it is anything else', () => {
    const bad: unknown[] = [
      null,
      [],
      'found',
      {},
      { type: 'found', renewMs: 1_000 },
      { protocol: 2, type: 'found', renewMs: 1_000 },
      { protocol: 1, type: 'found', renewMs: 0 },
      { protocol: 1, type: 'found', renewMs: 1e9 },
      { protocol: 1, type: 'wait', waitMs: '200' },
      { protocol: 1, type: 'wait', waitMs: null },
      { protocol: 1, type: 'join', members: [] },
      { protocol: 1, type: 'join', members: ['../a'] },
      { protocol: 1, type: 'join', members: Array.from({ length: 65 }, newPageId) },
      { protocol: 1, type: 'members', members: 'a' },
    ];
    for (const body of bad) {
      expect(answer(body), JSON.stringify(body)).to.equal('signaling-invalid');
    }
    expect(read(() => parseAnswer(200, '<html>'))).to.equal('signaling-invalid');
  });

  it('says why the server refuses', () => {
    expect(answer(refusal('not-connected'), 409)).to.equal('not-connected');
    expect(answer(refusal('full'), 503)).to.equal('signaling-unreachable');
    expect(answer(refusal('wrong-token'), 403)).to.equal('signaling-invalid');
    expect(answer(refusal('secret-unknown'), 403)).to.equal('signaling-unreachable');
    expect(answer(refusal('secret-changed'), 403)).to.equal('secret-changed');
    expect(answer({}, 404)).to.equal('signaling-invalid');
    expect(answer('Bad gateway', 502)).to.equal('signaling-unreachable');
    expect(read(() => parseAnswer(500, ' '))).to.equal('signaling-unreachable');
    expect(read(() => parseAnswer(500, 'Oops'))).to.equal('signaling-unreachable');
    expect(read(() => parseAnswer(521, '<title>Web server is down</title>'))).to.equal(
      'signaling-unreachable',
    );
    expect(answer(refusal('NO_HEALTHY_UPSTREAM'), 503)).to.equal('signaling-unreachable');
  });

  it('gives ICE servers only in the shape that browsers take', () => {
    const hello = (iceServers: unknown): string =>
      read(() => parseHello(200, JSON.stringify({ protocol: 1, iceServers })));
    const turn = { urls: 'turn:b:1', username: 'u', credential: 'c' };
    expect(hello([{ urls: ['stun:a'] }, turn])).to.equal('ok');
    for (const bad of [null, {}, [{}], [{ urls: [] }], [{ urls: 'a' }], [{ urls: ['stun:a b'] }]]) {
      expect(hello(bad), JSON.stringify(bad)).to.equal('signaling-invalid');
    }
  });

  it('never throws anything unexpected, whatever it is', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 100, max: 599 }), fc.jsonValue(), (status, json) => {
        read(() => parseAnswer(status, JSON.stringify(json)));
        read(() => parseHello(status, JSON.stringify(json)));
      }),
    );
  });
});

describe('messages of other pages', () => {
  it('are null if they are anything else', async () => {
    await fc.assert(
      fc.property(fc.anything(), value => {
        expect(parseBroadcast(value)).to.equal(null);
        expect(parsePeerServerMessage(value)).to.equal(null);
      }),
    );
  });

  it('keep nothing that was not asked for', () => {
    const offer = {
      type: 'data',
      sdp: { type: 'offer', sdp: 'v=0', more: 1 },
      connectionId: 'c',
      label: 'l',
      reliable: true,
      serialization: 'raw',
      metadata: { large: 'x' },
    };
    const parsed = parsePeerServerMessage({ type: 'OFFER', src: 'a', dst: 'b', payload: offer });
    const { metadata: _, sdp, ...rest } = offer;
    const payload = { ...rest, sdp: { type: sdp.type, sdp: sdp.sdp } };
    expect(parsed).to.deep.equal({ type: 'OFFER', src: 'a', payload });
  });
});

describe('a signaling address', () => {
  it('is read into the parts that peerjs wants', () => {
    expect(parseSignalingAddress('https://example.org/signaling/')).to.deep.equal({
      url: 'https://example.org/signaling',
      host: 'example.org',
      port: 443,
      path: '/signaling/',
      secure: true,
    });
    expect(parseSignalingAddress('http://[::1]:9000')).to.deep.equal({
      url: 'http://[::1]:9000',
      host: '[::1]',
      port: 9000,
      path: '/',
      secure: false,
    });
    expect(parseSignalingAddress('/signaling/?a#b').url).to.equal(`${location.origin}/signaling`);
  });

  it('is refused if it is none', () => {
    for (const text of ['ws://a', 'data:,', 'http://', 'http://u:p@a/', 'http://a:99999']) {
      expect(
        read(() => parseSignalingAddress(text)),
        text,
      ).to.equal('invalid-argument');
    }
  });
});

describe('a page’s name', () => {
  it('is new each time, and what PeerServer takes for an id', () => {
    const names = Array.from({ length: 100 }, newPageId);
    expect(new Set(names).size).to.equal(100);
    for (const name of names) expect(name).to.match(/^[a-z0-9]{32}$/);
  });
});
