import { expect } from 'chai';
import { pageClock } from '../../../src/runtime/clock.ts';
import type { Link, LinkNegotiation } from '../../../src/runtime/link/link.ts';
import { LocalLinks, type LocalLinksChoice } from '../../../src/runtime/link/local-links.ts';
import { expectCarried, filled, nextTasks, watchEnd } from '../../support/conformance/link.ts';
import { newNetwork } from '../bootstrap/pages.ts';
import { expectCode } from '../../support/errors.ts';
import { sleep, until } from '../../support/promises.ts';

const TIMEOUT_MS = 20_000;

/** Signals that arrive late: so long WebRTC cannot open a link, and a local one can. */
const SLOW_MS = 1_500;

type Side = {
  readonly mode: LocalLinksChoice;
  readonly isElsewhere?: boolean;
  /** What the browser says of the other side. */
  readonly isHere?: boolean;
};

describe('LocalLinks', () => {
  const opened: { close(): void }[] = [];
  afterEach(() => opened.splice(0).forEach(each => each.close()));

  /** Two peers that negotiate with each other, and the links that came without a negotiation. */
  function negotiate(one: Side, other: Side, delayMs = 0) {
    const network = newNetwork();
    const unasked: Link[] = [];
    const [a, b] = [one, other].map(({ mode, isElsewhere = false, isHere }, index) => {
      const links = new LocalLinks({
        network: isElsewhere ? newNetwork() : network,
        name: String(index),
        mode,
        clock: pageClock(),
        mayAccept: () => true,
        isLocalFirst: () => false,
        isHere: () => (isHere === undefined ? null : Promise.resolve(isHere)),
        onLink: link => unasked.push(link),
      });
      opened.push(links);
      return links;
    });
    const pass = (to: () => LinkNegotiation) => (data: string) =>
      void setTimeout(() => to().signal(data), delayMs);
    const base = { iceServers: [], timeoutMs: TIMEOUT_MS };
    const initiator: LinkNegotiation = a!.negotiate('1', {
      ...base,
      isInitiator: true,
      onSignal: pass(() => responder),
    });
    const responder: LinkNegotiation = b!.negotiate('0', {
      ...base,
      isInitiator: false,
      onSignal: pass(() => initiator),
    });
    return { a: a!, initiator, responder, unasked };
  }

  async function expectLink(kind: Link['kind'], one: Side, other: Side, delayMs = 0) {
    const { initiator, responder, unasked } = negotiate(one, other, delayMs);
    const links = await Promise.all([initiator.link, responder.link]);
    opened.push(...links);
    expect(links.map(link => link.kind)).to.deep.equal([kind, kind]);
    const ends = links.map(link => watchEnd(link));
    // Long enough for the other way to open a link as well, if it had not been called off.
    await sleep(600);
    await expectCarried(...links, filled(10, 1));
    expect(ends.flatMap(({ all }) => all)).to.deep.equal([]);
    expect(unasked).to.deep.equal([]);
  }

  it('opens a local link when WebRTC takes too long', () =>
    expectLink('local', { mode: 'fallback' }, { mode: 'fallback' }, SLOW_MS));

  it('opens a local link at once when it is always to', () =>
    expectLink('local', { mode: 'always' }, { mode: 'fallback' }));

  it('opens a local link at once to a page that the browser knows, and else WebRTC', async () => {
    await expectLink('local', { mode: 'auto', isHere: true }, { mode: 'auto' });
    const elsewhere = { mode: 'auto', isElsewhere: true } as const;
    await expectLink('simple-peer', { mode: 'auto', isHere: false }, elsewhere);
  });

  it('opens none when either side wants none', async () => {
    await expectLink('simple-peer', { mode: 'never' }, { mode: 'always' }, SLOW_MS / 3);
    await expectLink('simple-peer', { mode: 'always' }, { mode: 'never' }, SLOW_MS / 3);
  });

  it('waits for WebRTC when the other side is in another browser', () =>
    expectLink('simple-peer', { mode: 'always' }, { mode: 'always', isElsewhere: true }));

  it('fails when its caller cancels it, and opens no link afterwards', async () => {
    const { initiator, unasked } = negotiate({ mode: 'always' }, { mode: 'always' });
    initiator.cancel();
    await expectCode(initiator.link, 'aborted');
    await nextTasks();
    expect(unasked).to.deep.equal([]);
  });

  it('links to a peer anew without any signals', async () => {
    const { a, initiator, responder, unasked } = negotiate(
      { mode: 'fallback' },
      { mode: 'fallback' },
      10 * TIMEOUT_MS,
    );
    initiator.cancel();
    responder.cancel();
    a.relink('1');
    await until(() => unasked.length >= 2);
    opened.push(...unasked);
    await expectCarried(unasked[0]!, unasked[1]!, filled(10, 1));
  });
});
