import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  decodePacket,
  encodePacket,
  packetBytes,
  type Packet,
} from '../../../../src/services/streams/frame.ts';
import type { Message } from '../../../../src/services/streams/tree/messages.ts';
import {
  encodeMessage,
  MessageReader,
  PART_BYTES,
} from '../../../../src/services/streams/tree/wire.ts';

const RUNS = { seed: 36, numRuns: 200 };

const uint32 = fc.integer({ min: 0, max: 0xffff_ffff });
const time = fc.double({ noNaN: true, noDefaultInfinity: true });
const data = fc.uint8Array({ maxLength: 40 });
const size = fc.integer({ min: 1, max: 0xffff });
const plain = { noNullPrototype: true };

const packets: fc.Arbitrary<Packet> = uint32.chain(value => {
  const epoch = fc.constant(value);
  const channels = fc.constantFrom(1, 2);
  const sound = {
    kind: fc.constant('audio'),
    epoch,
    number: uint32,
    captureMs: time,
    channels,
    data,
  };
  const picture = { kind: fc.constant('video'), epoch, captureMs: time, data };
  const codec = fc.string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 64 });
  const config = fc.record({ codec, width: size, height: size }, plain);
  const key = { number: uint32, layer: fc.constant(0), dependsOn: fc.constant(null), config };
  const delta = {
    number: fc.integer({ min: 1_000, max: 0xffff_ffff }),
    layer: fc.constantFrom(0, 1, 2),
    dependsOn: fc.nat(999),
    config: fc.constant(null),
  };
  const video = fc.oneof(
    fc.constant(null),
    fc.record({ ...picture, ...key }, plain),
    fc.record({ ...picture, ...delta }, plain),
  );
  const audio = fc.array(fc.record(sound, plain), { maxLength: 3 });
  const header = { type: fc.constant('packet'), epoch, sequence: uint32, sentMs: time };
  return fc.record({ ...header, video, audio }, plain) as fc.Arbitrary<Packet>;
});

describe('the wire format of packets', () => {
  it('decodes what it has encoded, wherever the bytes lie in their buffer', async () => {
    const property = fc.property(packets, fc.nat(7), (packet, offset) => {
      const shifted = new Uint8Array(offset + packetBytes(packet));
      shifted.set(encodePacket(packet), offset);
      expect(decodePacket(shifted.subarray(offset))).to.eql(packet);
    });
    await fc.assert(property, RUNS);
  });

  it('accepts damaged bytes only if they are exactly the encoding of a packet', async () => {
    const counts = { accepted: 0, refused: 0 };
    const damage = fc.record({
      at: fc.nat(),
      byte: fc.nat(255),
      extra: fc.integer({ min: -9, max: 2 }),
    });
    const property = fc.property(
      packets,
      damage,
      fc.boolean(),
      (packet, { at, byte, extra }, isResized) => {
        const whole = encodePacket(packet);
        const length = whole.length + (isResized ? extra : 0);
        const bytes = Uint8Array.from({ length }, (_, i) => whole[i] ?? 0);
        bytes[at % length] = byte;
        const decoded = decodePacket(bytes);
        counts[decoded ? 'accepted' : 'refused']++;
        if (decoded) expect(encodePacket(decoded)).to.eql(bytes);
      },
    );
    await fc.assert(property, { ...RUNS, numRuns: 500 });
    expect(Math.min(counts.accepted, counts.refused)).to.be.above(50);
  });

  it('refuses a picture that depends on itself, and a time that is not finite', () => {
    const picture = { kind: 'video', epoch: 1, number: 5, captureMs: 0, layer: 1 } as const;
    const video = { ...picture, dependsOn: 4, config: null, data: new Uint8Array(1) };
    const packet: Packet = { type: 'packet', epoch: 1, sequence: 0, sentMs: 0, video, audio: [] };
    expect(decodePacket(encodePacket(packet))).to.eql(packet);
    const own = { ...packet, video: { ...video, dependsOn: 5 } };
    expect(decodePacket(encodePacket(own))).to.equal(null);
    expect(decodePacket(encodePacket({ ...packet, sentMs: NaN }))).to.equal(null);
  });
});

describe('MessageReader', () => {
  const json = (value: unknown): Uint8Array =>
    Uint8Array.of(2, ...new TextEncoder().encode(JSON.stringify(value)));

  it('reads a control message, and ignores fields that it does not know', () => {
    const message: Message = { type: 'standby', parent: '0123abcd@peer' };
    expect(new MessageReader().read(encodeMessage(message)[0]!)).to.eql(message);
    expect(new MessageReader().read(json({ ...message, later: 1 }))).to.eql(message);
  });

  it('refuses arbitrary bytes and arbitrary JSON without throwing', async () => {
    const tagged = fc
      .tuple(fc.nat(5), data)
      .map(([tag, rest]) => Uint8Array.of(tag, ...rest.slice(0, 9)));
    const typed = fc.record({
      type: fc.constantFrom('status', 'report', 'attach'),
      path: fc.jsonValue(),
    });
    const input = fc.oneof(tagged, fc.jsonValue().map(json), typed.map(json));
    await fc.assert(
      fc.property(input, bytes => new MessageReader().read(bytes) === null),
      RUNS,
    );
  });

  it('refuses parts that never end', () => {
    const reader = new MessageReader();
    const part = new Uint8Array(PART_BYTES).fill(3);
    const results = Array.from({ length: 300 }, () => reader.read(part));
    expect(results.indexOf(null) * PART_BYTES).to.be.within(1024 ** 2, 2 * 1024 ** 2);
  });
});
