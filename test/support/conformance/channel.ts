import type { Channel } from '../../../src/services/access/channels/channel.ts';

/*
 * The contract of channels, as cases that a client runs against a scripted gateway. The two may be in different
 * browsers or processes, so this file imports nothing but types, and the gateway takes its orders from frames.
 */

const MIB = 2 ** 20;

/** The first byte of a frame. The gateway echoes all frames that give no order. */
const ORDERS = { raise: 201, describe: 202, farewell: 203, flood: 204, report: 205 } as const;

/** Bytes that depend on their position, so that swapped chunks are noticed. They give no order. */
export function patterned(length: number): Uint8Array {
  return new Uint8Array(length).map((_, i) => (i + (i >> 8) + (i >> 16) + length) % 199);
}

const encode = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const decode = (frame: Uint8Array | null): unknown => JSON.parse(new TextDecoder().decode(frame!));

/** Makes the listener of an acceptor. `name` tells gateways apart. */
export function scriptedGateway(name = 'gateway'): (channel: Channel) => void {
  /** By the number of a channel: the sizes of its frames, when it has closed. */
  const ends: Promise<number[]>[] = [];
  return channel => {
    const [number, sizes] = [ends.length, [] as number[]];
    const onFrame = (frame: Uint8Array): void => {
      sizes.push(frame.length);
      const { kind, binding, unsentBytes } = channel;
      if (frame[0] === ORDERS.raise) channel.frameBytesMax = 2 * MIB;
      if (frame[0] === ORDERS.raise || frame[0] === ORDERS.describe) {
        channel.send(encode({ name, number, kind, binding, unsentBytes }));
      } else if (frame[0] === ORDERS.farewell || frame[0] === ORDERS.flood) {
        const large = patterned(MIB);
        for (let i = 0; i < (frame[0] === ORDERS.flood ? 64 : 2); i++) channel.send(large);
        if (frame[0] === ORDERS.farewell) channel.close();
      } else if (frame[0] === ORDERS.report) {
        void ends[decode(frame.subarray(1)) as number]!.then(all => channel.send(encode(all)));
      } else channel.send(frame);
    };
    ends.push(new Promise(resolve => channel.listen(onFrame, () => resolve(sizes))));
  };
}

type Description = Pick<Channel, 'kind' | 'binding' | 'unsentBytes'> & {
  name: string;
  number: number;
};

/** A client's end, read frame by frame. */
export class Probe {
  readonly channel: Channel;
  closeCount = 0;
  readonly #frames: Uint8Array[] = [];
  #wake = (): void => {};

  constructor(channel: Channel) {
    this.channel = channel;
    channel.listen(
      frame => (this.#frames.push(frame), this.#wake()),
      () => (this.closeCount++, this.#wake()),
    );
  }

  /** Null when the channel has closed. */
  async next(): Promise<Uint8Array | null> {
    if (this.#frames.length + this.closeCount === 0) {
      await new Promise<void>(resolve => (this.#wake = resolve));
    }
    return this.#frames.shift() ?? null;
  }

  /** The frames until the channel closes. */
  async rest(): Promise<Uint8Array[]> {
    const frames: Uint8Array[] = [];
    for (let frame; (frame = await this.next());) frames.push(frame);
    return frames;
  }

  /** `raise` stands for the proof. */
  async ask(order: 'raise' | 'describe'): Promise<Description> {
    this.channel.send(Uint8Array.of(ORDERS[order]));
    return decode(await this.next()) as Description;
  }

  /** Waits until another channel has closed at the gateway, and returns the sizes of its frames. */
  async sizesOf({ number }: Description): Promise<unknown> {
    this.channel.send(Uint8Array.of(ORDERS.report, ...encode(number)));
    return decode(await this.next());
  }
}

function same(actual: unknown, expected: unknown): void {
  const [is, should] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (is !== should) throw new Error(`expected ${should}, got ${is}`);
}

function isPatterned(frame: Uint8Array | null, length: number): boolean {
  return frame?.length === length && patterned(length).every((byte, i) => byte === frame[i]);
}

type Open = () => Promise<Probe>;

export const CHANNEL_CASES: Readonly<Record<string, (open: Open) => Promise<void>>> = {
  async 'has the same kind and binding at both ends'(open) {
    const probe = await open();
    const { kind, binding } = await probe.ask('describe');
    same([kind, binding, binding === ''], [probe.channel.kind, probe.channel.binding, false]);
  },

  async 'carries frames of up to 2 MiB whole and in order, and copies them'(open) {
    const probe = await open();
    await probe.ask('raise');
    const sizes = [0, 1, 65_532, 65_533, 2 * MIB, 0, 131_068, 7];
    for (const frame of sizes.map(patterned)) {
      probe.channel.send(frame);
      frame.fill(0);
    }
    for (const size of sizes) same([size, isPatterned(await probe.next(), size)], [size, true]);
  },

  async 'stops counting bytes that are sent'(open) {
    const probe = await open();
    await probe.ask('raise');
    const large = patterned(MIB);
    for (let i = 0; i < 9; i++) {
      probe.channel.send(large);
      same((await probe.next())?.length, MIB);
    }
  },

  async 'takes 4 KiB before the proof, and closes at one byte more'(open) {
    const probe = await open();
    const own = await probe.ask('describe');
    probe.channel.send(patterned(4_096));
    same(isPatterned(await probe.next(), 4_096), true);
    probe.channel.send(patterned(4_097));
    probe.channel.send(patterned(1));
    same(await probe.rest(), []);
    same(await (await open()).sizesOf(own), [1, 4_096]);
  },

  async 'closes at a frame above the raised limit'(open) {
    const probe = await open();
    const own = await probe.ask('raise');
    probe.channel.send(patterned(2 * MIB + 1));
    same(await probe.rest(), []);
    same(await (await open()).sizesOf(own), [1]);
  },

  async "delivers the gateway's last frames before its close"(open) {
    const probe = await open();
    probe.channel.send(Uint8Array.of(ORDERS.farewell));
    const frames = await probe.rest();
    same([frames.length, frames.every(frame => isPatterned(frame, MIB))], [2, true]);
  },

  async "delivers the client's last frames before its close, and closes once"(open) {
    const probe = await open();
    const own = await probe.ask('raise');
    probe.channel.send(patterned(300_000));
    probe.channel.close();
    probe.channel.close();
    probe.channel.send(patterned(1));
    same(await (await open()).sizesOf(own), [1, 300_000]);
    same([await probe.rest(), probe.closeCount], [[], 1]);
  },

  async 'closes when more than 8 MiB are unsent, and serves the next client'(open) {
    const probe = await open();
    probe.channel.send(Uint8Array.of(ORDERS.flood));
    same((await probe.rest()).length < 64, true);
    same((await (await open()).ask('describe')).unsentBytes, 0);
  },
};

/** Runs a case, and closes the channels that it has opened. */
export async function runChannelCase(name: string, dial: () => Promise<Channel>): Promise<void> {
  const channels: Channel[] = [];
  try {
    await CHANNEL_CASES[name]!(async () => {
      const channel = await dial();
      channels.push(channel);
      return new Probe(channel);
    });
  } finally {
    for (const channel of channels) channel.close();
  }
}
