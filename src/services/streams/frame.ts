/** The temporal layer of a video frame. Layer 0 alone gives a quarter of the frame rate. */
export type Layer = 0 | 1 | 2;

/** What a decoder needs to start at a key frame. */
export interface VideoConfig {
  /** A WebCodecs codec string, such as `vp8`: 1 to 64 printable ASCII characters. */
  readonly codec: string;
  /** The coded width in pixels. */
  readonly width: number;
  /** The coded height in pixels. */
  readonly height: number;
}

interface FrameBase {
  /** The run of the source. Numbers and times of different epochs are unrelated. */
  readonly epoch: number;
  /** Counts the frames of this kind in the epoch, from 0. */
  readonly number: number;
  /** The capture time on the source's `ring.environment.now()`. */
  readonly captureMs: number;
  /** The encoded bytes. They are shared with the relay's cache: do not change or transfer them. */
  readonly data: Uint8Array;
}

/** One encoded picture. */
export interface EncodedVideo extends FrameBase {
  readonly kind: 'video';
  readonly layer: Layer;
  /** The number of the frame that must be decoded before this one. Null for a key frame. */
  readonly dependsOn: number | null;
  /** The decoder's configuration. Only key frames have one. */
  readonly config: VideoConfig | null;
}

/** One Opus packet, which decodes at 48 kHz. */
export interface EncodedAudio extends FrameBase {
  readonly kind: 'audio';
  readonly channels: 1 | 2;
}

/** An encoded frame of either track. */
export type Frame = EncodedVideo | EncodedAudio;

/** The frames of one message: at most one picture, and the audio since the previous packet. */
export interface Packet {
  readonly type: 'packet';
  readonly epoch: number;
  /** Counts the packets of the epoch, from 0. */
  readonly sequence: number;
  /** When the source sent the packet, on its clock. */
  readonly sentMs: number;
  readonly video: EncodedVideo | null;
  readonly audio: readonly EncodedAudio[];
}

/** Half of what a pipe can queue. */
export const VIDEO_BYTES_MAX = 1024 * 1024;
export const AUDIO_BYTES_MAX = 0xffff;
export const AUDIO_COUNT_MAX = 0xff;
export const CODEC_PATTERN = /^[ -~]{1,64}$/;

/** The first byte of an encoded packet. Other messages of a pipe start with other bytes. */
export const PACKET_TAG = 1;

/*
 * The wire format, big-endian:
 *   packet  tag u8, epoch u32, sequence u32, sentMs f64, audio count u8, audio…, [video]
 *   audio   number u32, captureMs f64, channels u8, length u16, data
 *   video   number u32, captureMs f64, layer u8 (KEY for a key frame), reference, length u32, data
 * The reference of a key frame is width u16, height u16, length u8, codec. Otherwise it is dependsOn u32.
 */
const PACKET_HEADER_BYTES = 18;
const AUDIO_HEADER_BYTES = 15;
const VIDEO_HEADER_BYTES = 21;
const KEY = 0x80;

/** The length of `encodePacket(packet)`. */
export function packetBytes({ video, audio }: Packet): number {
  let bytes = PACKET_HEADER_BYTES;
  for (const frame of audio) bytes += AUDIO_HEADER_BYTES + frame.data.length;
  if (!video) return bytes;
  const codecBytes = video.config ? 1 + video.config.codec.length : 0;
  return bytes + VIDEO_HEADER_BYTES + codecBytes + video.data.length;
}

/** Encodes a packet whose frames are within the limits above. */
export function encodePacket(packet: Packet): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(packetBytes(packet));
  const out = new Cursor(bytes);
  out.putUint(1, PACKET_TAG).putUint(4, packet.epoch).putUint(4, packet.sequence);
  out.putTime(packet.sentMs).putUint(1, packet.audio.length);
  for (const { number, captureMs, channels, data } of packet.audio) {
    out.putUint(4, number).putTime(captureMs).putUint(1, channels).putBytes(2, data);
  }
  if (!packet.video) return bytes;
  const { number, captureMs, layer, dependsOn, config, data } = packet.video;
  out.putUint(4, number).putTime(captureMs);
  if (config) {
    out.putUint(1, KEY).putUint(2, config.width).putUint(2, config.height);
    out.putBytes(1, new TextEncoder().encode(config.codec));
  } else {
    out.putUint(1, layer).putUint(4, dependsOn ?? 0);
  }
  out.putBytes(4, data);
  return bytes;
}

/** Returns null unless `bytes` are exactly one valid packet. The frames are views of `bytes`. */
export function decodePacket(bytes: Uint8Array): Packet | null {
  const input = new Cursor(bytes);
  if (input.uint(1) !== PACKET_TAG) return null;
  const epoch = input.uint(4);
  const sequence = input.uint(4);
  const sentMs = input.time();
  const audio: EncodedAudio[] = [];
  for (let count = input.uint(1); count > 0; count--) {
    const number = input.uint(4);
    const captureMs = input.time();
    const channels = input.uint(1);
    if (channels !== 1 && channels !== 2) return null;
    audio.push({ kind: 'audio', epoch, number, captureMs, channels, data: input.bytes(2) });
  }
  const hasVideo = !input.isAtEnd;
  const video = hasVideo ? decodeVideo(input, epoch) : null;
  if ((hasVideo && !video) || !input.isAtEnd || !input.isValid) return null;
  return { type: 'packet', epoch, sequence, sentMs, video, audio };
}

function decodeVideo(input: Cursor, epoch: number): EncodedVideo | null {
  const number = input.uint(4);
  const captureMs = input.time();
  const layer = input.uint(1);
  const config = layer === KEY ? decodeConfig(input) : null;
  const dependsOn = layer === KEY ? null : input.uint(4);
  const data = input.bytes(4);
  if (data.length > VIDEO_BYTES_MAX) return null;
  if (config) return { kind: 'video', epoch, number, captureMs, layer: 0, dependsOn, config, data };
  if (dependsOn === null || dependsOn >= number) return null;
  if (layer !== 0 && layer !== 1 && layer !== 2) return null;
  return { kind: 'video', epoch, number, captureMs, layer, dependsOn, config, data };
}

function decodeConfig(input: Cursor): VideoConfig | null {
  const width = input.uint(2);
  const height = input.uint(2);
  const codec = String.fromCharCode(...input.bytes(1));
  return width > 0 && height > 0 && CODEC_PATTERN.test(codec) ? { codec, width, height } : null;
}

type Width = 1 | 2 | 4;

/** Reads or writes fields in order. A read past the end returns zero and clears `isValid`. */
class Cursor {
  isValid = true;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  uint(width: Width): number {
    const at = this.#advance(width);
    if (!this.isValid) return 0;
    if (width === 1) return this.#view.getUint8(at);
    return width === 2 ? this.#view.getUint16(at) : this.#view.getUint32(at);
  }

  time(): number {
    const at = this.#advance(8);
    const ms = this.isValid ? this.#view.getFloat64(at) : 0;
    if (!Number.isFinite(ms)) this.isValid = false;
    return ms;
  }

  /** Reads a length of the given width, then that many bytes. */
  bytes(width: Width): Uint8Array {
    const at = this.#advance(this.uint(width));
    return this.#bytes.subarray(at, this.#offset);
  }

  putUint(width: Width, value: number): this {
    const at = this.#advance(width);
    if (width === 1) this.#view.setUint8(at, value);
    else if (width === 2) this.#view.setUint16(at, value);
    else this.#view.setUint32(at, value);
    return this;
  }

  putTime(ms: number): this {
    this.#view.setFloat64(this.#advance(8), ms);
    return this;
  }

  putBytes(width: Width, data: Uint8Array): this {
    this.putUint(width, data.length);
    this.#bytes.set(data, this.#advance(data.length));
    return this;
  }

  #advance(length: number): number {
    const at = this.#offset;
    if (at + length > this.#bytes.length) this.isValid = false;
    else this.#offset += length;
    return at;
  }
}
