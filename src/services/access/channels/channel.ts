/** An ordered, reliable link between a client and a gateway. It carries whole frames. */
export type Channel = {
  readonly kind: 'webrtc' | 'websocket' | 'local';
  /**
   * Names this channel in the handshake, and is equal at both ends: both certificate
   * fingerprints, or the WebSocket's URL from the gateway's configuration.
   */
  readonly binding: string;
  /** Bytes that `send` has taken and the network has not. */
  readonly unsentBytes: number;
  /** A larger incoming frame closes the channel. The gateway raises it after the proof. */
  frameBytesMax: number;
  /** Does nothing on a closed channel. */
  send(frame: Uint8Array): void;
  /**
   * Starts delivery. Earlier frames are kept. `onClose` is called once, whichever end closed. `onProgress` is called
   * while a large frame arrives, so that a slow line does not look silent.
   */
  listen(onFrame: (frame: Uint8Array) => void, onClose: () => void, onProgress?: () => void): void;
  /** Sends what is unsent if it can, then closes. */
  close(): void;
};

/** Opens a channel to some gateway. Successive calls try different gateways. */
export type Dialer = {
  dial(signal: AbortSignal): Promise<Channel>;
  close(): void;
};

/** A source of incoming channels. Returns a function that stops accepting. */
export type Acceptor = (onChannel: (channel: Channel) => void) => () => void;
