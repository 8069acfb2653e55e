import { MESSAGE_BYTES_MAX, type Channel } from './link.ts';

/** Every browser takes a data channel message of this size at once, and none is blocked by it. */
export const FRAME_BYTES_MAX = 16 * 1024;

/** Mark 1, message number 2, frame index 2, bytes of the whole message 3; all big-endian. */
export const HEADER_BYTES = 8;

/** The part of a message that fits into one frame. */
export const PAYLOAD_BYTES_MAX = FRAME_BYTES_MAX - HEADER_BYTES;

/** The first byte of every frame, by its channel. A later format uses others. */
export const FRAME_MARKS: Readonly<Record<Channel, number>> = {
  usual: 0x71,
  bulk: 0x72,
  media: 0x73,
  pipe: 0x75,
};

/**
 * The mark of a receipt for one frame of a separate bulk channel. Its second and last byte is 1 if that frame ended a
 * message. A first receipt says that the channel exists.
 */
export const RECEIPT_MARK = 0x74;

/** Whether this frame of `cutIntoFrames` is the last of its message. */
export function isLastFrame(frame: Uint8Array): boolean {
  const header = parseHeader(frame, FRAME_MARKS[channelOf(frame)]);
  return header !== null && (header.index + 1) * PAYLOAD_BYTES_MAX >= header.bytes;
}

/** The channel of a frame by its mark; the channel's reassembler validates the frame. */
export function channelOf(frame: Uint8Array): Channel {
  if (frame[0] === FRAME_MARKS.media) return 'media';
  if (frame[0] === FRAME_MARKS.pipe) return 'pipe';
  return frame[0] === FRAME_MARKS.bulk ? 'bulk' : 'usual';
}

export type Frame = Uint8Array<ArrayBuffer>;

/**
 * Cuts a message of 1 … `MESSAGE_BYTES_MAX` bytes into frames, which share no memory with it. `messageNumber` is any
 * integer; successive messages of one link have successive numbers.
 */
export function cutIntoFrames(
  message: Uint8Array,
  messageNumber: number,
  channel: Channel = 'usual',
): Frame[] {
  const frames: Frame[] = [];
  for (let start = 0, index = 0; start < message.length; start += PAYLOAD_BYTES_MAX, index++) {
    const payload = message.subarray(start, start + PAYLOAD_BYTES_MAX);
    const frame = new Uint8Array(HEADER_BYTES + payload.length);
    frame[0] = FRAME_MARKS[channel];
    const header = new DataView(frame.buffer);
    // The setters keep the low bits, so message numbers wrap around.
    header.setUint16(1, messageNumber);
    header.setUint16(3, index);
    header.setUint8(5, message.length >>> 16);
    header.setUint16(6, message.length);
    frame.set(payload, HEADER_BYTES);
    frames.push(frame);
  }
  return frames;
}

type Header = { readonly number: number; readonly index: number; readonly bytes: number };

/** The message that is being reassembled: its number, its bytes, and the next frame's index. */
type Assembly = { readonly number: number; readonly message: Uint8Array; nextIndex: number };

/**
 * Reassembles messages from the frames of one channel.
 *
 * A frame counts only if it is exactly as long as its own header says it must be, and is the next one of the message
 * under way or the first of a new one. Any other frame is dropped and counted, so that after any garbage the next
 * good message is still received.
 *
 * Invariants:
 * 1. At most one message is under way, so at most `MESSAGE_BYTES_MAX` bytes are held.
 * 2. A message comes out only if all of its frames came in, in order: no two are ever mixed.
 */
export class Reassembler {
  readonly #mark: number;
  #assembly: Assembly | null = null;
  #malformedCount = 0;

  constructor(channel: Channel = 'usual') {
    this.#mark = FRAME_MARKS[channel];
  }

  /** Number of dropped frames, and of messages given up because another began before their end. */
  get malformedCount(): number {
    return this.#malformedCount;
  }

  /** Takes the next frame, and returns the message that it completes. Never throws. */
  take(frame: Uint8Array): Uint8Array | null {
    const header = parseHeader(frame, this.#mark);
    if (header === null) return this.#drop();
    const payload = frame.subarray(HEADER_BYTES);
    if (header.index === 0) return this.#begin(header, payload);
    const assembly = this.#assembly;
    const isNext =
      assembly !== null &&
      assembly.number === header.number &&
      assembly.message.length === header.bytes &&
      assembly.nextIndex === header.index;
    return isNext ? this.#append(assembly, payload) : this.#drop();
  }

  #begin(header: Header, payload: Uint8Array): Uint8Array | null {
    if (this.#assembly !== null) this.#malformedCount++; // Its remaining frames will not come any more.
    this.#assembly = null;
    if (payload.length === header.bytes) return payload;
    const message = new Uint8Array(header.bytes);
    message.set(payload);
    this.#assembly = { number: header.number, message, nextIndex: 1 };
    return null;
  }

  #append(assembly: Assembly, payload: Uint8Array): Uint8Array | null {
    const start = assembly.nextIndex * PAYLOAD_BYTES_MAX;
    assembly.message.set(payload, start);
    assembly.nextIndex++;
    if (start + payload.length < assembly.message.length) return null;
    this.#assembly = null;
    return assembly.message;
  }

  #drop(): null {
    this.#malformedCount++;
    return null;
  }
}

function parseHeader(frame: Uint8Array, mark: number): Header | null {
  if (frame.length <= HEADER_BYTES || frame[0] !== mark) return null;
  const view = new DataView(frame.buffer, frame.byteOffset, HEADER_BYTES);
  const index = view.getUint16(3);
  const bytes = view.getUint8(5) * 2 ** 16 + view.getUint16(6);
  if (bytes === 0 || bytes > MESSAGE_BYTES_MAX) return null;
  // All frames but the last are full, so the header determines the length of this one.
  const payloadBytes = Math.min(bytes - index * PAYLOAD_BYTES_MAX, PAYLOAD_BYTES_MAX);
  if (frame.length !== HEADER_BYTES + payloadBytes) return null;
  return { number: view.getUint16(1), index, bytes };
}
