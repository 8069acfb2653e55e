import { expect } from 'chai';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { closedNetwork } from '../../src/runtime/closed-network.ts';
import { pageClock } from '../../src/runtime/clock.ts';
import { greet, type Greeting, type LinkSecret } from '../../src/runtime/greeting.ts';
import type { Link } from '../../src/runtime/link/link.ts';
import { FramedLink } from '../../src/runtime/link/framed-link.ts';
import { createMemoryLinks, createMemoryPorts } from '../../src/runtime/link/memory-link.ts';
import { negotiatePair } from './link/connections.ts';

const secretOf = async (secret: string): Promise<LinkSecret> =>
  (await closedNetwork('family', secret)).secret;

/** What comes of a hello of both ends: whom each has met, or why it has not. */
async function meet(
  links: readonly Link[],
  secrets: readonly (LinkSecret | null)[],
): Promise<string[]> {
  const hellos = links.map((link, i) => {
    const peer = String(i).repeat(22) as PeerId;
    const self: Greeting = { network: 'n', peer, incarnation: 1, page: null, link: 1 };
    return greet(link, self, { clock: pageClock(), secret: secrets[i] ?? null }).then(
      other => `met ${other.peer[0]}`,
      (error: Error) => error.message,
    );
  });
  const outcomes = await Promise.all(hellos);
  for (const link of links) link.close();
  return outcomes;
}

/** A link by WebRTC, both ends. */
function connect(): Promise<[Link, Link]> {
  const { initiator, responder } = negotiatePair();
  return Promise.all([initiator.link, responder.link]);
}

/** Two links with somebody between them who passes everything on, as a server could that swaps offers. */
async function intercepted(): Promise<[Link, Link]> {
  const [[near, first], [last, far]] = await Promise.all([connect(), connect()]);
  first.onMessage = message => void last.send(message);
  last.onMessage = message => void first.send(message);
  return [near, far];
}

const REFUSED = /does not know the secret|the link ended/;

describe('the hello of a closed network', function () {
  this.timeout(60_000);

  it('is answered by who knows the secret', async () => {
    const secret = await secretOf('correct horse');
    expect(await meet(createMemoryLinks(), [secret, secret])).to.deep.equal(['met 1', 'met 0']);
    expect(await meet(await connect(), [secret, secret])).to.deep.equal(['met 1', 'met 0']);
  });

  it('is refused by both sides when one has another secret', async () => {
    const secrets = await Promise.all([secretOf('correct horse'), secretOf('battery staple')]);
    const outcomes = await meet(createMemoryLinks(), secrets);
    for (const outcome of outcomes) expect(outcome).to.match(REFUSED);
  });

  it('is refused by both sides when somebody sits in the middle', async () => {
    const secret = await secretOf('correct horse');
    const outcomes = await meet(await intercepted(), [secret, secret]);
    for (const outcome of outcomes) expect(outcome).to.match(REFUSED);
    expect(
      await meet(await intercepted(), [null, null]),
      'who passes on all that open ones say',
    ).to.deep.equal(['met 1', 'met 0']);
  });

  it('is refused where no certificate is known that it could be bound to', async () => {
    const secret = await secretOf('correct horse');
    const unknown = { own: '', other: '' };
    const links = createMemoryPorts().map(port => new FramedLink('simple-peer', port, unknown));
    for (const outcome of await meet(links, [secret, secret])) expect(outcome).to.not.match(/^met/);
  });

  it('is of a network whose name tells neither its own nor the secret, and is always the same', async () => {
    const names = await Promise.all(
      [
        ['family', 'a'],
        ['family', 'a'],
        ['family', 'b'],
        ['friends', 'a'],
      ].map(async ([name, secret]) => (await closedNetwork(name!, secret!)).network),
    );
    expect(names[0]).to.equal(names[1]);
    expect(new Set(names).size).to.equal(3);
    for (const name of names) expect(name).to.match(/^closed [0-9a-f]{64}$/);
  });
});
