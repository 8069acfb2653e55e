import { expect } from 'chai';
import type {
  Address,
  Message,
  PlacesReply,
} from '../../../../src/services/streams/tree/messages.ts';
import type { Link, Network } from '../../../../src/services/streams/tree/network.ts';
import { Position } from '../../../../src/services/streams/tree/position.ts';
import { ParentSearch, type Goal } from '../../../../src/services/streams/tree/search.ts';
import { Spare } from '../../../../src/services/streams/tree/spare.ts';
import { Upstream } from '../../../../src/services/streams/tree/upstream.ts';

/* A viewer's choice of parents and spares. The test plays the other nodes. */

/** A network in which each dialled node stays silent until the test answers for it. */
class Script implements Network {
  readonly address = 'viewer';
  readonly browser = 'browser';
  /** The types of the messages that each dialled node has got, and `close`. */
  readonly received = new Map<Address, string[]>();
  /** The latest message that the viewer has sent. */
  last: Message | null = null;
  nowMs = 0;
  readonly #links = new Map<Address, Link>();

  now(): number {
    return this.nowMs;
  }

  random(): number {
    return 0;
  }

  /** The source's answer. Without one, the source stays silent. */
  places: PlacesReply | null = null;

  ask(_: Address, __: unknown, done: (reply: PlacesReply) => void): void {
    if (this.places) done(this.places);
  }

  connect(to: Address, done: (link: Link) => void): void {
    const types: string[] = [];
    const send = (message: Message): void => void types.push((this.last = message).type);
    const close = (): void => void types.push('close');
    const link = { listener: null, isLocal: false, queuedMs: 0, send, close };
    this.received.set(to, types);
    this.#links.set(to, link);
    done(link);
  }

  reply(from: Address, message: Message): void {
    this.#links.get(from)!.listener!.onMessage(message);
  }

  /** Answers for a node with one free place. */
  info(address: Address, depth: number, isFed = true): void {
    const offer = { address, depth, free: 1, weakest: 8 };
    const rest = { isLocal: false, delayMs: 0, below: [], relays: [] };
    this.reply(address, { type: 'info', path: pathOf(address, depth), offer, isFed, ...rest });
  }
}

function pathOf(address: Address, depth: number): Address[] {
  return [...Array.from({ length: depth }, (_, i) => `ancestor-${i}`), address];
}

/** A viewer at depth 2 whose subtree ends at the goal. */
function highRelay(): Position {
  const path = ['source', 'parent', 'viewer'];
  return Object.assign(new Position('viewer'), { path, parent: 'parent', depthGoal: 5, height: 3 });
}

function searchOn(script: Script, goal: Goal, needsParent = true): ParentSearch {
  const position = highRelay();
  const attach = { places: 3, strength: 3, level: 0, after: null, references: [] };
  const search = new ParentSearch(
    script,
    {
      epoch: 0,
      source: 'source',
      parent: null,
      needsParent,
      strength: 3,
      parentDepthMax: slack => position.parentDepthMax(slack),
      attachment: loss => ({ type: 'attach', ...loss, ...attach }),
      onAdmitted: () => {},
      onGivenUp: () => expect.fail('the search has given up'),
    },
    goal,
  );
  search.advance();
  return search;
}

describe('the search of an orphan', () => {
  it('probes twice as many nodes when the first ones stay silent', () => {
    const script = new Script();
    const search = searchOn(script, { failed: 'parent', hints: 'a b c d e f g h'.split(' ') });
    expect(script.received.size).to.equal(3);
    script.nowMs = 500;
    search.advance();
    expect(script.received.size).to.equal(6);
  });

  it('does not report a parent as failed that has dismissed it', () => {
    for (const [isDismissed, failed] of [[false, 'parent'] as const, [true, null] as const]) {
      const script = new Script();
      searchOn(script, { failed: 'parent', isDismissed, hints: ['uncle'] });
      script.info('uncle', 1);
      expect(script.last).to.include({ type: 'attach', isOrphan: true, failed });
    }
  });

  it('keeps asking a starved node, and attaches once that is fed', () => {
    const script = new Script();
    const search = searchOn(script, { failed: 'parent', hints: ['uncle'] });
    script.info('uncle', 1, false);
    script.nowMs = 200;
    search.advance();
    script.info('uncle', 1);
    expect(script.received.get('uncle')).to.eql(['probe', 'probe', 'attach']);
  });

  for (const [depth, afterMs, answer] of [
    [2, 0, 'attach'],
    [3, 0, 'close'],
    [3, 400, 'attach'],
    [9, 1_100, 'close'],
    [9, 1_200, 'attach'],
  ] as const) {
    it(`answers a node at depth ${depth} with ${answer} after ${afterMs} ms`, () => {
      const script = new Script();
      searchOn(script, { failed: 'parent', hints: ['node'] });
      script.nowMs = afterMs;
      script.info('node', depth);
      expect(script.received.get('node')).to.eql(['probe', answer]);
    });
  }
});

describe('a move that can wait', () => {
  it('tries a deep place within 3 s of the request to move, before the parent drops the viewer', () => {
    const script = new Script();
    const offers = [{ address: 'deep', depth: 9, free: 1, weakest: 8 }];
    script.places = { offers, local: [], retryMs: 300 };
    const search = searchOn(script, { sinceMs: 0 }, false);
    while (script.received.size === 0 && script.nowMs < 5_000) {
      script.nowMs += 100;
      search.advance();
    }
    expect(script.nowMs).to.be.within(2_700, 3_000);
  });
});

describe('a spare', () => {
  it('is replaced when the subtree has grown too tall for its depth', () => {
    const script = new Script();
    const position = Object.assign(highRelay(), { height: 0, uncles: ['deep', 'high'] });
    const spare = new Spare(script, position, 0);
    spare.tick(0);
    script.info('deep', 4);
    script.reply('deep', { type: 'standing', path: pathOf('deep', 4) });
    spare.tick(100);
    expect(spare.address).to.equal('deep');
    position.height = 3;
    spare.tick(200);
    expect(script.received.get('deep')).to.eql(['probe', 'standby', 'close']);
    expect(script.received.get('high')).to.eql(['probe']);
  });
});

describe('a viewer that is behind', () => {
  it('looks for another parent only once its packets are punctual again', () => {
    const script = new Script();
    const position = new Position('viewer');
    const attach = { places: 0, strength: 0, level: 1, after: null, references: [] };
    const upstream = new Upstream(script, {
      epoch: 0,
      source: 'source',
      position,
      strength: 0,
      attachment: loss => ({ type: 'attach', ...attach, ...loss }),
      onPacket: () => {},
      onPosition: () => {},
      onInvite: () => {},
      onEnd: () => {},
    });
    const offer = (address: Address): void => {
      const offers = [{ address, depth: 0, free: 1, weakest: 8 }];
      script.places = { offers, local: [], retryMs: 1_000 };
    };
    const run = (durationMs: number, lagMs: number): void => {
      for (const endMs = script.nowMs + durationMs; script.nowMs < endMs; script.nowMs += 100) {
        const stream = { kbps: 600, sentMs: script.nowMs, clockOffsetMs: 0, depthGoal: 5 };
        const levels = { level: 1, edgeLevel: 1, isLocal: false };
        script.reply('parent', { type: 'status', path: ['parent'], ...levels, ...stream });
        Object.assign(position, { fedAtMs: script.nowMs, lagMs });
        upstream.tick(script.nowMs);
      }
    };
    offer('parent');
    upstream.start();
    script.info('parent', 0);
    offer('other');
    run(5_000, 900);
    expect([upstream.parent, script.received.has('other')]).to.eql(['parent', false]);
    run(100, 0);
    expect(script.received.has('other')).to.equal(true);
  });
});
