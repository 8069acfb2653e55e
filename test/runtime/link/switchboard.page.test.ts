import { expect } from 'chai';
import type { LinkNegotiation } from '../../../src/runtime/link/link.ts';
import { Switchboard } from '../../../src/runtime/link/switchboard.ts';
import { expectCode } from '../../support/errors.ts';

type Side = { readonly negotiation: LinkNegotiation; readonly signals: string[] };

function side(board: Switchboard, isInitiator: boolean, timeoutMs = 5_000): Side {
  const signals: string[] = [];
  const onSignal = (data: string): void => void signals.push(data);
  const negotiation = board.negotiate({ isInitiator, iceServers: [], timeoutMs, onSignal });
  return { negotiation, signals };
}

describe('Switchboard', () => {
  it('links two peers of a page by one signal', async () => {
    const board = new Switchboard();
    const [one, other] = [side(board, true), side(board, false)];
    expect(one.signals, 'the caller knows the negotiation first').to.deep.equal([]);
    await Promise.resolve();
    expect(one.signals).to.have.length(1);
    other.negotiation.signal(one.signals[0]!);
    const [link, otherLink] = await Promise.all([one.negotiation.link, other.negotiation.link]);
    expect([link.kind, otherLink.kind]).to.deep.equal(['memory', 'memory']);
    const heard = new Promise(resolve => (otherLink.onMessage = resolve));
    link.send(new Uint8Array([1, 2, 3]));
    expect(await heard).to.deep.equal(new Uint8Array([1, 2, 3]));
    expect(other.signals).to.deep.equal([]);
    expect(board.offerCount).to.equal(0);
  });

  it('does not take an offer twice', async () => {
    const board = new Switchboard();
    const one = side(board, true);
    await Promise.resolve();
    side(board, false).negotiation.signal(one.signals[0]!);
    const second = side(board, false);
    second.negotiation.signal(one.signals[0]!);
    await expectCode(second.negotiation.link, 'unreachable');
  });

  for (const [what, data] of Object.entries({
    'an offer of nobody': 'memory:00',
    'a signal of another page': '{"type":"offer","sdp":"v=0"}',
    nothing: '',
  })) {
    it(`fails on ${what}`, async () => {
      const other = side(new Switchboard(), false);
      other.negotiation.signal(data);
      await expectCode(other.negotiation.link, 'unreachable');
    });
  }

  it('fails when both sides took the same role', async () => {
    const board = new Switchboard();
    const [one, two] = [side(board, true), side(board, true)];
    await Promise.resolve();
    two.negotiation.signal(one.signals[0]!);
    await expectCode(two.negotiation.link, 'unreachable');
    expect(board.offerCount, 'the other offer stands').to.equal(1);
  });

  it('keeps nothing of a negotiation that was cancelled, and says nothing for it', async () => {
    const board = new Switchboard();
    const one = side(board, true);
    one.negotiation.cancel();
    await expectCode(one.negotiation.link, 'aborted');
    await Promise.resolve();
    expect(one.signals).to.deep.equal([]);
    expect(board.offerCount).to.equal(0);
  });

  it('gives up when nobody answers', async () => {
    const board = new Switchboard();
    const one = side(board, true, 1);
    await expectCode(one.negotiation.link, 'unreachable');
    expect(board.offerCount).to.equal(0);
  });
});
