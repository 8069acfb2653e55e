import type { BulkPort, FramePort } from './framed-link.ts';
import type { Frame } from './framing.ts';
import type { LinkEnd } from './link.ts';

/** Limit for lossy frames that wait for the network: enough for some frames of a picture. */
const LOSSY_BYTES_MAX = 64 * 1024;

/** At least as much as a link ever puts into a channel's buffer. */
const NOT_OPEN_BYTES = 256 * 1024;

/** Both sides create it with this id, which is above those that a browser gives to the first channel. */
const BULK_CONFIG: RTCDataChannelInit = { negotiated: true, id: 8, ordered: true };

/** The cause code of an SCTP association that the other side closed on purpose (RFC 9260, 3.3.10). */
const SCTP_USER_INITIATED_ABORT = 12;

/**
 * A `FramePort` on an `RTCDataChannel`. It uses the channel directly, bypassing the library that made the connection:
 * both simple-peer and peerjs queue without bounds (in an unread stream, in an array behind a timer) and do not
 * report how much, and simple-peer cannot even distinguish text from bytes. The library only negotiates the
 * connection and closes it.
 */
export class ChannelPort implements FramePort {
  onFrame: ((data: unknown) => void) | null = null;
  onDrain: (() => void) | null = null;
  onClose: ((end: LinkEnd) => void) | null = null;

  readonly connection: RTCPeerConnection | null;
  readonly #channel: RTCDataChannel;
  readonly #lossy: RTCDataChannel | null;
  readonly #closeConnection: () => void;
  readonly #listening = new AbortController();

  /**
   * `closeConnection` is called once, when either side closes the port or it breaks. `lossy`: a second channel of the
   * same connection, unordered and without retransmission.
   */
  constructor(
    channel: RTCDataChannel,
    closeConnection: () => void,
    lossy: RTCDataChannel | null = null,
    connection: RTCPeerConnection | null = null,
  ) {
    this.connection = connection;
    this.#channel = channel;
    this.#lossy = lossy;
    this.#closeConnection = closeConnection;
    const { signal } = this.#listening;
    for (const one of [channel, lossy]) {
      if (!one) continue;
      one.binaryType = 'arraybuffer';
      one.addEventListener('message', event => this.onFrame?.(event.data), { signal });
    }
    channel.addEventListener('bufferedamountlow', () => this.onDrain?.(), { signal });
    channel.addEventListener('error', event => this.end(endOf(event.error)), { signal });
    channel.addEventListener('close', () => this.end('closed-by-peer'), { signal });
  }

  get bufferedAmount(): number {
    return this.#channel.bufferedAmount;
  }

  drainAt(bufferedBytes: number): void {
    this.#channel.bufferedAmountLowThreshold = bufferedBytes;
  }

  send(frame: Frame): boolean {
    if (this.#channel.readyState !== 'open') {
      this.end('closed-by-peer'); // Our own `close` ends the link before it gets here.
      return false;
    }
    return trySend(this.#channel, frame);
  }

  openBulk(): BulkPort | null {
    // A closed connection makes no channels; its end is reported by the first one.
    if (!this.connection || this.#channel.readyState !== 'open') return null;
    const channel = this.connection.createDataChannel('bulk', BULK_CONFIG);
    const { signal } = this.#listening;
    const port: BulkPort = {
      onFrame: null,
      onDrain: null,
      get bufferedAmount() {
        // Counts as full until it is open.
        return channel.readyState === 'open' ? channel.bufferedAmount : NOT_OPEN_BYTES;
      },
      drainAt: bytes => void (channel.bufferedAmountLowThreshold = bytes),
      send: frame => trySend(channel, frame),
    };
    channel.binaryType = 'arraybuffer';
    channel.addEventListener('message', event => port.onFrame?.(event.data), { signal });
    for (const type of ['open', 'bufferedamountlow']) {
      channel.addEventListener(type, () => port.onDrain?.(), { signal });
    }
    return port;
  }

  /** Drops the frame if it could not leave soon: late frames are useless. */
  sendLossy(frame: Frame): boolean {
    const lossy = this.#lossy ?? this.#channel;
    if (lossy.readyState !== 'open' || lossy.bufferedAmount > LOSSY_BYTES_MAX) return false;
    return trySend(lossy, frame);
  }

  close(): void {
    if (this.#listening.signal.aborted) return;
    this.#listening.abort();
    this.#closeConnection();
  }

  /** Called by the owner of the connection when it has ended, with the reason. Only the first call counts. */
  end(end: LinkEnd): void {
    if (this.#listening.signal.aborted) return;
    this.close();
    this.onClose?.(end);
  }
}

/** False if the channel's own queue is full or broken. The link then ends as failed, unless the frame may get lost. */
function trySend(channel: RTCDataChannel, frame: Frame): boolean {
  try {
    channel.send(frame);
    return true;
  } catch {
    return false;
  }
}

/** Whether the channel is ordered and reliable, as a link requires. */
export function isReliable(channel: RTCDataChannel): boolean {
  const { ordered, maxRetransmits, maxPacketLifeTime } = channel;
  return ordered && maxRetransmits === null && maxPacketLifeTime === null;
}

/** The reason for the end, which not every browser reports. */
function endOf(error: RTCError | undefined): LinkEnd {
  return error?.sctpCauseCode === SCTP_USER_INITIATED_ABORT ? 'closed-by-peer' : 'failed';
}
