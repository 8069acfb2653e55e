import { expect } from 'chai';
import { pageClock } from '../../../src/runtime/clock.ts';
import { QUEUE_BYTES_MAX, type Link } from '../../../src/runtime/link/link.ts';
import {
  collect,
  expectCarried,
  filled,
  nextTasks,
  runLinkConformance,
  watchEnd,
} from '../../support/conformance/link.ts';
import { portExchange, type PortExchange } from '../../../src/runtime/link/port-exchange.ts';
import { StillClock } from '../still-clock.ts';
import { newNetwork } from '../bootstrap/pages.ts';
import { expectCode } from '../../support/errors.ts';
import { until } from '../../support/promises.ts';
import { openInbox, openLocalPair } from './local-pages.ts';

/** So many beats without a word end a link. */
const BEATS_MAX = 6;

runLinkConformance('LocalLink', async () => {
  const clock = new StillClock();
  const { links, channels } = await openLocalPair(clock);
  return {
    links,
    sendRaw: data => channels[0].postMessage(data),
    break: () => {
      channels[0].close(); // As the browser does for a page that has crashed.
      void beat(clock, BEATS_MAX);
    },
  };
});

runLinkConformance('LocalLink by a port', async () => {
  const clock = new StillClock();
  const { ports, exchange } = exchangeInPage();
  const { links, channels } = await openLocalPair(clock, exchange);
  await roundTrip(); // Both have changed over.
  return {
    links,
    sendRaw: data => ports[0]!.postMessage(data),
    break: () => {
      for (const port of ports) port.close();
      for (const channel of channels) channel.close();
      void beat(clock, BEATS_MAX);
    },
  };
});

/** Hands ports to both ends of a link in this page; the first one is that of the caller. */
function exchangeInPage(): { readonly ports: MessagePort[]; readonly exchange: PortExchange } {
  const ports: MessagePort[] = [];
  const waiting = new Map<string, (port: MessagePort) => void>();
  const meet: PortExchange['meet'] = (name, onPort) => {
    const other = waiting.get(name);
    if (!other) waiting.set(name, onPort);
    else {
      const { port1, port2 } = new MessageChannel();
      ports.push(port1, port2);
      other(port1);
      onPort(port2);
    }
    return () => void waiting.delete(name);
  };
  return { ports, exchange: { meet } };
}

/** Lets time pass for both ends, with room for an answer to each beat. */
async function beat(clock: StillClock, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    clock.ring();
    await roundTrip();
  }
}

/** Resolves when all that was posted before, and the answers to it, have arrived. */
async function roundTrip(): Promise<void> {
  const name = crypto.randomUUID();
  const [one, other] = [new BroadcastChannel(name), new BroadcastChannel(name)];
  other.onmessage = () => other.postMessage('back');
  await new Promise(resolve => {
    one.onmessage = resolve;
    one.postMessage('there');
  });
  one.close();
  other.close();
  await nextTasks();
}

describe('LocalLink', () => {
  const opened: { close(): void }[] = [];
  afterEach(() => opened.splice(0).forEach(each => each.close()));

  async function openPair(clock = new StillClock()) {
    const pair = await openLocalPair(clock);
    opened.push(...pair.links);
    return pair;
  }

  it('says what it is, and is silent when nothing is sent and the other side is heard', async () => {
    const clock = new StillClock();
    const { links, channels } = await openPair(clock);
    expect(links.map(({ kind }) => kind)).to.deep.equal(['local', 'local']);
    const heard: unknown[] = [];
    const listener = new BroadcastChannel(channels[0].name);
    opened.push(listener);
    listener.onmessage = ({ data }) => heard.push(data);
    const [atA, atB] = [collect(links[0]), collect(links[1])];
    for (let i = 1; i <= 10; i++) {
      links[0].send(filled(10, i));
      links[1].send(filled(10, i));
      await Promise.all([atA.first(i), atB.first(i)]);
      await beat(clock, 1);
    }
    expect(heard.filter(data => data instanceof ArrayBuffer)).to.have.length(20);
    expect(heard, 'nothing but the messages').to.have.length(20);
  });

  it('keeps the order of its messages while it changes over to a port, and uses that from then on', async () => {
    const exchange = portExchange();
    expect(exchange, 'this browser has shared workers').to.not.equal(null);
    const { links, channels } = await openLocalPair(new StillClock(), exchange);
    opened.push(...links);
    const frames: unknown[] = [];
    const listener = new BroadcastChannel(channels[0].name);
    opened.push(listener);
    listener.onmessage = ({ data }) => data instanceof ArrayBuffer && frames.push(data);
    const received = links.map(link => collect(link));
    let count = 0;
    const sendSome = async (): Promise<void> => {
      count += 1;
      for (const link of links) link.send(filled(10, count));
      await Promise.all(received.map(at => at.first(count)));
    };
    await sendSome();
    expect(frames.length, 'they begin on the channel').to.be.above(0);
    for (let quietCount = 0; quietCount < 3;) {
      const before = frames.length;
      await sendSome();
      await roundTrip();
      quietCount = frames.length === before ? quietCount + 1 : 0;
    }
    for (const at of received) {
      const numbers = (await at.first(count)).map(message => message[0]);
      const expected = Array.from({ length: count }, (_, i) => filled(10, i + 1)[0]);
      expect(numbers).to.deep.equal(expected);
    }
  });

  it('stays open for as long as the other side answers', async () => {
    const clock = new StillClock();
    const { links } = await openPair(clock);
    const ends = links.map(link => watchEnd(link));
    await beat(clock, 3 * BEATS_MAX);
    expect(ends.flatMap(({ all }) => all)).to.deep.equal([]);
    expect(links[0].send(filled(1, 1))).to.equal(true);
  });

  it('sends no more than a fresh buffer to a page that does not keep up', async () => {
    const { links, channels } = await openPair();
    const take = channels[1].onmessage!;
    const held: MessageEvent[] = [];
    channels[1].onmessage = event => held.push(event); // Its page is busy.
    let accepted = 0;
    while (links[0].send(filled(2 ** 18, accepted))) accepted++;
    await nextTasks();
    const bytes = held.reduce((sum, { data }) => sum + (data as ArrayBuffer).byteLength, 0);
    expect(bytes).to.be.within(64 * 1024, 96 * 1024);
    expect(links[0].queuedBytes).to.be.above(QUEUE_BYTES_MAX - 2 ** 18);
    const atB = collect(links[1]);
    channels[1].onmessage = take;
    for (const event of held) take.call(channels[1], event);
    const messages = await atB.first(accepted);
    expect(messages.map(message => message[0])).to.deep.equal(messages.map((_, i) => i % 256));
  });
});

describe('LocalInbox', () => {
  const opened: { close(): void }[] = [];
  afterEach(() => opened.splice(0).forEach(each => each.close()));

  function open(network: string, name: string, onLink?: (from: string, link: Link) => void) {
    const inbox = openInbox(network, name, pageClock(), onLink);
    opened.push(inbox);
    return inbox;
  }

  it('leads to the page of that name in that network, and to no other', async () => {
    const network = newNetwork();
    const calls: string[] = [];
    const links: Link[] = [];
    const listen = (name: string, of = network) =>
      open(of, name, (from, link) => {
        calls.push(`${from} to ${name} of ${of === network ? 'this' : 'another'}`);
        links.push(link);
      });
    const caller = listen('a');
    listen('b');
    listen('c');
    listen('b', newNetwork());
    const link = await caller.call('b', AbortSignal.timeout(5_000));
    opened.push(link);
    await until(() => links.length > 0);
    await nextTasks();
    expect(calls).to.deep.equal(['a to b of this']);
    await expectCarried(link, links[0]!, filled(10, 1));
  });

  it('opens one link when two pages have the same name', async () => {
    const network = newNetwork();
    const links: Link[] = [];
    for (let i = 0; i < 2; i++) open(network, 'b', (_, link) => links.push(link));
    opened.push(await open(network, 'a').call('b', AbortSignal.timeout(5_000)));
    await until(() => links.length > 0);
    await nextTasks();
    expect(links).to.have.length(1);
  });

  it('waits for a page that is not there until the signal fires', async () => {
    const abort = new AbortController();
    const call = open(newNetwork(), 'a').call('b', abort.signal);
    abort.abort();
    await expectCode(call, 'aborted');
  });
});
