/**
 * Cuts this page off from some peers, as a broken network would: every connection that turns out to
 * lead to one of them is closed, those that are there and those that are made later. Must be loaded
 * before anything that makes connections. Local links are none: the page must join without them
 * (`?localLinks=never`).
 */

declare global {
  interface Window {
    /** Peers that no connection to is left open. Setting it cuts at once; empty, it heals. */
    cutOff: readonly string[];
  }
}

type Connection = { readonly connection: RTCPeerConnection; hello: string };

const connections = new Set<Connection>();
let cutOff: readonly string[] = [];

function closeIfCut({ connection, hello }: Connection): void {
  // The first thing that comes over a link is a greeting, with its sender's name in it.
  if (cutOff.some(peer => hello.includes(peer))) connection.close();
}

function watch(entry: Connection, channel: RTCDataChannel): void {
  channel.addEventListener('message', event => {
    if (entry.hello !== '' || !(event.data instanceof ArrayBuffer)) return;
    entry.hello = new TextDecoder('latin1').decode(event.data);
    closeIfCut(entry);
  });
}

class WatchedConnection extends RTCPeerConnection {
  readonly #entry: Connection = { connection: this, hello: '' };

  constructor(configuration?: RTCConfiguration) {
    super(configuration);
    connections.add(this.#entry);
    this.addEventListener('datachannel', ({ channel }) => watch(this.#entry, channel));
  }

  override createDataChannel(label: string, options?: RTCDataChannelInit): RTCDataChannel {
    const channel = super.createDataChannel(label, options);
    watch(this.#entry, channel);
    return channel;
  }

  override close(): void {
    connections.delete(this.#entry);
    super.close();
  }
}

window.RTCPeerConnection = WatchedConnection;

Object.defineProperty(window, 'cutOff', {
  get: () => cutOff,
  set: (peers: readonly string[]) => {
    cutOff = peers;
    for (const entry of [...connections]) closeIfCut(entry);
  },
});

export {};
