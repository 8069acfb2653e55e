import * as v from 'valibot';
import { decodePacket, encodePacket, PACKET_TAG, VIDEO_BYTES_MAX } from '../frame.ts';
import { control, type Message } from './messages.ts';

/** The first byte of a control message in JSON, of a part of a long message, and of its last part. */
const CONTROL_TAG = 2;
const PART_TAG = 3;
const LAST_PART_TAG = 4;

/**
 * A longer message is sent in parts of this size. On a slow line a key frame takes a second, and its
 * parts show the child that the parent lives.
 */
export const PART_BYTES = 10 * 1024;
/** The largest picture, with room for the audio that travels with it. */
const MESSAGE_BYTES_MAX = VIDEO_BYTES_MAX + 512 * 1024;

/** A packet goes to several children, and is encoded once. */
let last: { readonly message: Message; readonly parts: readonly Uint8Array[] } | null = null;

/** Encodes a message as one or more messages of a pipe. */
export function encodeMessage(message: Message): readonly Uint8Array[] {
  if (last?.message === message) return last.parts;
  const bytes =
    message.type === 'packet'
      ? encodePacket(message)
      : tagged(CONTROL_TAG, new TextEncoder().encode(JSON.stringify(message)));
  last = { message, parts: bytes.length <= PART_BYTES ? [bytes] : split(bytes) };
  return last.parts;
}

function split(bytes: Uint8Array): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let start = 0; start < bytes.length; start += PART_BYTES - 1) {
    const end = start + PART_BYTES - 1;
    parts.push(tagged(end < bytes.length ? PART_TAG : LAST_PART_TAG, bytes.subarray(start, end)));
  }
  return parts;
}

function tagged(tag: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = tag;
  bytes.set(body, 1);
  return bytes;
}

/** Decodes the messages of one pipe. */
export class MessageReader {
  #parts: Uint8Array[] = [];
  #length = 0;

  /** Returns the message that these bytes complete, `'partial'` if more must follow, or null if they are malformed. */
  read(bytes: Uint8Array): Message | 'partial' | null {
    const [tag] = bytes;
    if (tag !== PART_TAG && tag !== LAST_PART_TAG) return this.#length > 0 ? null : decode(bytes);
    this.#length += bytes.length - 1;
    if (this.#length > MESSAGE_BYTES_MAX) return null;
    this.#parts.push(bytes.subarray(1));
    if (tag === PART_TAG) return bytes.length === PART_BYTES ? 'partial' : null;
    const whole = new Uint8Array(this.#length);
    for (const [i, part] of this.#parts.entries()) whole.set(part, i * (PART_BYTES - 1));
    this.#parts = [];
    this.#length = 0;
    return decode(whole);
  }
}

function decode(bytes: Uint8Array): Message | null {
  if (bytes[0] === PACKET_TAG) return decodePacket(bytes);
  if (bytes[0] !== CONTROL_TAG) return null;
  try {
    const result = v.safeParse(control, JSON.parse(new TextDecoder().decode(bytes.subarray(1))));
    return result.success ? result.output : null;
  } catch {
    return null; // Not JSON.
  }
}
