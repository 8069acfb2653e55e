import { expect } from 'chai';
import type { Packet } from '../../../../src/services/streams/frame.ts';
import { LEVELS } from '../../../../src/services/streams/tree/contract.ts';
import { copyKbps } from '../../../../src/services/streams/tree/limits.ts';
import type { Message, MessageOf } from '../../../../src/services/streams/tree/messages.ts';
import type { Network } from '../../../../src/services/streams/tree/network.ts';
import { PlaceLoop } from '../../../../src/services/streams/tree/place-loop.ts';
import { Position } from '../../../../src/services/streams/tree/position.ts';
import { Relay } from '../../../../src/services/streams/tree/relay.ts';

/* The test plays the viewers. */

const KBPS = 600;

class Stage {
  /** The types of the messages that each viewer has got, and `close`. */
  readonly received = new Map<string, string[]>();
  /** The numbers of the pictures that each viewer has got. */
  readonly pictures = new Map<string, number[]>();
  readonly relay: Relay;

  /** A relay whose two places are taken by viewers with this many places. */
  constructor(places: number) {
    const network = { address: 'relay', now: () => 0, random: () => 0 } as Network;
    const position = Object.assign(new Position('relay'), { kbps: KBPS, fedAtMs: Infinity });
    const placeLoop = new PlaceLoop(2 * copyKbps(KBPS), 0);
    this.relay = new Relay(network, { epoch: 0, position, placeLoop });
    for (const address of ['first', 'second']) this.attach(address, { places });
  }

  get children(): string[] {
    return this.relay.children.map(({ address }) => address);
  }

  attach(address: string, fields: Partial<MessageOf<'attach'>> & { places: number }): boolean {
    const types: string[] = [];
    this.received.set(address, types);
    this.pictures.set(address, []);
    const send = (message: Message): void => {
      types.push(message.type);
      if (message.type === 'packet' && message.video) {
        this.pictures.get(address)!.push(message.video.number);
      }
    };
    const close = (): void => void types.push('close');
    const link = { listener: null, isLocal: false, queuedMs: 0, send, close };
    const rest = { level: 0, isOrphan: false, failed: null, after: null, references: [] };
    const attach = { type: 'attach', strength: fields.places, ...rest, ...fields } as const;
    return this.relay.admit({ link, address, isLocal: false }, attach);
  }
}

describe('the extra place of a relay', () => {
  it('admits a weak orphan before it asks it to move', () => {
    const stage = new Stage(3);
    stage.attach('orphan', { places: 0, isOrphan: true });
    expect(stage.received.get('orphan')!.slice(0, 2)).to.eql(['status', 'move']);
  });

  it('does not keep leaves where orphaned relays need the places', () => {
    const stage = new Stage(0);
    for (const address of ['a', 'b', 'c']) stage.attach(address, { places: 3, isOrphan: true });
    expect(stage.children).to.eql(['a', 'b', 'c']);
    expect(stage.received.get('first')!.slice(-2)).to.eql(['refused', 'close']);
  });

  it('dismisses no child for a newcomer or an orphaned leaf', () => {
    const stage = new Stage(0);
    stage.attach('orphan', { places: 0, isOrphan: true });
    expect(stage.attach('newcomer', { places: 8 })).to.equal(false);
    expect(stage.attach('leaf', { places: 0, isOrphan: true })).to.equal(false);
    expect(stage.children).to.eql(['first', 'second', 'orphan']);
  });
});

describe('a relay whose source stops its picture', () => {
  function keyFrame(number: number): Packet {
    const config = { codec: 'vp8', width: 64, height: 64 };
    const frame = { kind: 'video', epoch: 0, number, captureMs: 0, layer: 0 } as const;
    const video = { ...frame, dependsOn: null, config, data: new Uint8Array(100) };
    return { type: 'packet', epoch: 0, sequence: number, sentMs: 0, video, audio: [] };
  }

  for (const video of ['muted', 'ended'] as const) {
    it(`gives a new child no picture from before the track was ${video}`, () => {
      const stage = new Stage(0);
      stage.relay.forward(keyFrame(1), 100, 0);
      stage.attach('early', { places: 3, isOrphan: true });
      stage.relay.position.tracks = { video, audio: 'live' };
      stage.relay.announce();
      stage.attach('late', { places: 3, isOrphan: true });
      stage.relay.forward(keyFrame(2), 100, 0);
      expect([stage.pictures.get('early'), stage.pictures.get('late')]).to.eql([[1, 2], [2]]);
    });
  }

  for (const level of ['key-frames', 'audio'] as const) {
    it(`sends a black key frame at once to a child at the level ${level}, and no other`, () => {
      const stage = new Stage(0);
      stage.attach('slow', { places: 3, isOrphan: true, level: LEVELS.indexOf(level) });
      for (const [number, video] of (['live', 'muted', 'live'] as const).entries()) {
        stage.relay.position.tracks = { video, audio: 'live' };
        stage.relay.announce();
        stage.relay.forward(keyFrame(number), 100, 0);
      }
      expect(stage.pictures.get('slow')).to.eql([1]);
    });
  }
});
