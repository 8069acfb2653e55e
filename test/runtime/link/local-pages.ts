import type { Clock } from '../../../src/runtime/clock.ts';
import type { Link } from '../../../src/runtime/link/link.ts';
import { LocalInbox } from '../../../src/runtime/link/local-inbox.ts';
import type { PortExchange } from '../../../src/runtime/link/port-exchange.ts';
import { newNetwork } from '../bootstrap/pages.ts';

const NEVER = new AbortController().signal;

/** Keeps the channels that are opened until `stop`, in order. */
export function recordChannels(): { readonly channels: BroadcastChannel[]; stop(): void } {
  const channels: BroadcastChannel[] = [];
  const original = globalThis.BroadcastChannel;
  globalThis.BroadcastChannel = class extends original {
    constructor(name: string) {
      super(name);
      channels.push(this);
    }
  };
  return { channels, stop: () => void (globalThis.BroadcastChannel = original) };
}

/** An inbox that passes on the links that others open. */
export function openInbox(
  network: string,
  name: string,
  clock: Clock,
  onLink: (from: string, link: Link) => void = () => {},
  ports: PortExchange | null = null,
): LocalInbox {
  const inbox = LocalInbox.open({ network, name, clock, ports, mayAccept: () => true, onLink });
  if (!inbox) throw new Error('this browser has no BroadcastChannel');
  return inbox;
}

/** Two ends of a local link, and the channel that each of them has. */
export async function openLocalPair(
  clock: Clock,
  ports: PortExchange | null = null,
): Promise<{
  readonly links: readonly [Link, Link];
  readonly channels: readonly [BroadcastChannel, BroadcastChannel];
}> {
  const network = newNetwork();
  const { channels, stop } = recordChannels();
  let deliver: (link: Link) => void = () => {};
  const called = new Promise<Link>(resolve => (deliver = resolve));
  const inboxes = [
    openInbox(network, 'one', clock, undefined, ports),
    openInbox(network, 'other', clock, (_, link) => deliver(link), ports),
  ];
  try {
    const links = await Promise.all([inboxes[0]!.call('other', NEVER), called]);
    const [one, other] = channels.filter(({ name }) => name.startsWith('tabring/link/'));
    return { links, channels: [one!, other!] };
  } finally {
    stop();
    for (const inbox of inboxes) inbox.close();
  }
}
