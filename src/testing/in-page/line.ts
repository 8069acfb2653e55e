/** The state of a person's connection to the others. */
export type Line = {
  /** Grows with each change. A new document gets all states so far, in no certain order. */
  readonly revision: number;
  readonly isOnline: boolean;
  readonly hasWebRtc: boolean;
  readonly delayMs: number;
  /** The screen of a phone is locked, and its pages are told. */
  readonly isHidden: boolean;
  /** How often the phone has stopped the pages, which ends their connections. */
  readonly stopCount: number;
};

/**
 * Applies a state to the WebRTC connections of this document, which Playwright's own offline mode does not reach. The
 * first call wraps them. It is sent to the page as text, so it must use nothing of this module.
 */
export function applyLine(next: Line): void {
  const key = Symbol.for('tabring/testing/line');
  const installed = Reflect.get(globalThis, key) as ((line: Line) => void) | undefined;
  if (installed) return installed(next);

  let line = next;
  let isUnloading = false;
  const after = setTimeout.bind(globalThis); // The test may install fake timers later.
  const connections = new Set<RTCPeerConnection>();
  const queues = new WeakMap<RTCPeerConnection, Set<() => void>>();
  const sends = new WeakMap<() => void, { channel: RTCDataChannel; bytes: number }>();
  /** What a line is taken to have in flight. The rest would still be in the browser, and end with the connection. */
  const flightBytesMax = 64 * 1024;
  /** What the real connection sends at once. More waits in the browser for acknowledgements. */
  const burstBytesMax = 4 * 1024;

  /** Delays a step of a connection. Each timer also runs the older steps, so the order never changes. */
  function pass(queue: Set<() => void>, step: () => void): void {
    queue.add(step);
    after(() => {
      for (const older of queue) if (queue.has(step) && queue.delete(older)) older();
    }, line.delayMs);
  }

  function flush(queue: Set<() => void> | undefined): void {
    for (const step of queue ?? []) if (queue?.delete(step)) step();
  }

  /** The bytes that wait to be sent on the connection, or on one of its channels. */
  function waitingBytes(queue: Set<() => void>, only?: RTCDataChannel): number {
    return [...queue]
      .flatMap(step => sends.get(step) ?? [])
      .reduce((sum, { channel, bytes }) => (only && channel !== only ? sum : sum + bytes), 0);
  }

  function isCongested(queue: Set<() => void>): boolean {
    return waitingBytes(queue) > flightBytesMax;
  }

  /**
   * The connection is about to end: sends for the channels that have little waiting. An upload would fill the real
   * connection, and a goodbye behind it would end with the page. A congested line loses the goodbye, too.
   */
  function flushSmall(queue: Set<() => void> | undefined): void {
    if (!queue || isCongested(queue)) return;
    for (const step of queue) {
      const channel = sends.get(step)?.channel;
      if (channel && waitingBytes(queue, channel) <= burstBytesMax && queue.delete(step)) step();
    }
  }

  function flushLast(queue: Set<() => void> | undefined): void {
    flushSmall(queue);
    if (queue && !isCongested(queue)) flush(queue);
  }

  function wrap(channel: RTCDataChannel, queue: Set<() => void>): RTCDataChannel {
    const isDirect = (): boolean => line.delayMs === 0 && queue.size === 0;
    const send = channel.send.bind(channel);
    const close = channel.close.bind(channel);
    channel.send = (data: unknown): void => {
      if (isDirect() || channel.readyState !== 'open') return send(data as string);
      const copy = ArrayBuffer.isView(data)
        ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice()
        : structuredClone(data);
      const step = (): void => {
        if (channel.readyState === 'open') send(copy as string);
      };
      const { byteLength, size, length } = copy as Record<string, number | undefined>;
      sends.set(step, { channel, bytes: byteLength ?? size ?? length ?? 0 });
      pass(queue, step);
      if (isUnloading) flushSmall(queue);
    };
    channel.close = (): void => {
      if (isCongested(queue)) return pass(queue, close);
      flushLast(queue);
      close();
    };
    channel.addEventListener('message', event => {
      if (!event.isTrusted || isDirect()) return;
      event.stopImmediatePropagation();
      pass(queue, () => channel.dispatchEvent(new MessageEvent('message', { data: event.data })));
    });
    for (const type of ['error', 'close']) channel.addEventListener(type, () => flush(queue));
    return channel;
  }

  globalThis.RTCPeerConnection &&= class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      // With relays only, and none of them, a connection has no candidate.
      const unreachable = { iceServers: [], iceTransportPolicy: 'relay' as const };
      super(line.isOnline && line.hasWebRtc ? configuration : { ...configuration, ...unreachable });
      const queue = new Set<() => void>();
      connections.add(this);
      queues.set(this, queue);
      this.addEventListener('datachannel', ({ channel }) => wrap(channel, queue));
    }

    override createDataChannel(label: string, options?: RTCDataChannelInit): RTCDataChannel {
      return wrap(super.createDataChannel(label, options), queues.get(this) ?? new Set());
    }

    override close(): void {
      connections.delete(this);
      flushLast(queues.get(this));
      super.close();
    }
  };

  // Timers do not outlive the page, but the data that is in flight does.
  addEventListener('pagehide', () => {
    isUnloading = true;
    for (const connection of connections) flushSmall(queues.get(connection));
  });
  addEventListener('pageshow', () => (isUnloading = false));
  Object.defineProperty(navigator, 'onLine', {
    configurable: true,
    get: () => line.isOnline && Reflect.get(Navigator.prototype, 'onLine', navigator),
  });

  for (const [name, hidden] of Object.entries({ hidden: true, visibilityState: 'hidden' })) {
    Object.defineProperty(document, name, {
      configurable: true,
      get: () => (line.isHidden ? hidden : Reflect.get(Document.prototype, name, document)),
    });
  }

  Reflect.set(globalThis, key, (given: Line): void => {
    if (given.revision <= line.revision) return;
    const hasChanged = given.isOnline !== line.isOnline;
    const hasRouteChanged =
      hasChanged || given.hasWebRtc !== line.hasWebRtc || given.stopCount !== line.stopCount;
    const hasScreenChanged = given.isHidden !== line.isHidden;
    line = given;
    if (hasScreenChanged) document.dispatchEvent(new Event('visibilitychange', { bubbles: true }));
    if (!hasRouteChanged) return;
    // Also on the way back: the connections that were made while offline can never open.
    for (const connection of connections) {
      queues.get(connection)?.clear();
      connection.close();
    }
    if (hasChanged) dispatchEvent(new Event(line.isOnline ? 'online' : 'offline'));
  });
}
