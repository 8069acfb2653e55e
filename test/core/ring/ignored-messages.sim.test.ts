import { expect } from 'chai';
import type { PeerId, PeerRef, SessionId } from '../../../src/core/kernel/machine.ts';
import { encodeMessage, type PeerMessage } from '../../../src/core/peer/protocol.ts';
import type { SimulatedPeer } from '../../../src/simulation/index.ts';
import { grow } from '../scenario/helpers.ts';
import { fixOf } from './handmade-world.ts';

/** Who is who for the peer that is told something: its neighbours, and one that is far from it. */
type Cast = {
  readonly self: PeerRef;
  readonly succ: PeerRef;
  readonly pred: PeerRef;
  readonly far: PeerRef;
};

type Row = {
  readonly when: string;
  readonly counter: string;
  /** Whose link it comes over. */
  readonly from: 'succ' | 'pred' | 'far';
  readonly message: (cast: Cast) => PeerMessage;
};

const terms = { foundedAtMs: 1, founder: 'nobody' as PeerId, degree: 4, slotCount: 128 };

const ROWS: readonly Row[] = [
  {
    when: 'an unsolicited joinOk',
    counter: 'ring.strangeJoinOk',
    from: 'far',
    message: ({ self, pred, far }) => ({
      type: 'ring.joinOk',
      nonce: 7,
      joined: self,
      pred,
      succ: far,
      successors: [],
      terms,
    }),
  },
  {
    when: 'a newSucc that names another sender',
    counter: 'ring.strangeSource',
    from: 'far',
    message: ({ succ }) => ({ type: 'ring.newSucc', src: succ, successors: [] }),
  },
  {
    when: 'a newSucc from another network',
    counter: 'ring.otherNetwork',
    from: 'far',
    message: ({ far }) => ({ type: 'ring.newSucc', src: far, net: 1, successors: [] }),
  },
  {
    when: 'a fix from another network',
    counter: 'ring.otherNetwork',
    from: 'far',
    message: ({ far }) => ({ ...fixOf(far), net: 1 }),
  },
  {
    when: 'a predQuery from another network',
    counter: 'ring.otherNetwork',
    from: 'far',
    message: ({ far, pred }) => ({ type: 'ring.predQuery', src: far, net: 1, dead: pred.peer }),
  },
  {
    when: 'a fix that names another sender',
    counter: 'ring.strangeSource',
    from: 'far',
    message: ({ pred }) => fixOf(pred),
  },
  {
    when: 'a fixOk that names another sender',
    counter: 'ring.strangeSource',
    from: 'far',
    message: ({ succ }) => ({ type: 'ring.fixOk', src: succ, closer: null, successors: [] }),
  },
  {
    when: 'a refusing newSuccAck that names this peer as the successor',
    counter: 'ring.strangeNewSuccAck',
    from: 'far',
    message: ({ self }) => ({ type: 'ring.newSuccAck', isAccepted: false, succ: self }),
  },
  {
    when: 'a refusing newSuccAck that names a peer no nearer than the predecessor',
    counter: 'ring.newSuccAckLate',
    from: 'far',
    message: ({ succ }) => ({ type: 'ring.newSuccAck', isAccepted: false, succ }),
  },
  {
    when: 'a predNoMore from a peer that is not a predecessor',
    counter: 'ring.predNoMoreOfStranger',
    from: 'far',
    message: () => ({ type: 'ring.predNoMore' }),
  },
  {
    when: 'a successor list from a peer that is not the successor',
    counter: 'ring.formerSuccessor',
    from: 'far',
    message: ({ far }) => ({ type: 'ring.successors', src: far, successors: [], hopsLeft: 1 }),
  },
  {
    when: 'a predQuery that names another sender',
    counter: 'ring.strangeSource',
    from: 'far',
    message: ({ succ, pred }) => ({ type: 'ring.predQuery', src: succ, dead: pred.peer }),
  },
  {
    when: 'an unsolicited predAlive',
    counter: 'ring.predAliveUnasked',
    from: 'far',
    message: ({ pred }) => ({ type: 'ring.predAlive', pred }),
  },
  {
    when: 'a predHint for a peer outside its range',
    counter: 'ring.hintUnwanted',
    from: 'pred',
    message: ({ succ }) => ({ type: 'ring.predHint', pred: succ, succ: null }),
  },
  {
    when: 'a hello that names another sender',
    counter: 'ring.strangeSource',
    from: 'far',
    message: ({ succ }) => ({ type: 'ring.hello', src: succ, terms, wantsAnswer: false }),
  },
  {
    when: 'a merge with its own successor',
    counter: 'ring.mergeKnown',
    from: 'succ',
    message: ({ succ }) => ({
      type: 'ring.mergeLookup',
      target: succ,
      via: [],
      trail: [succ.peer],
      depth: 1,
    }),
  },
  {
    when: 'a mergeLookup whose trail does not begin at its target',
    counter: 'ring.strangeMergeLookup',
    from: 'succ',
    message: ({ succ, far }) => ({
      type: 'ring.mergeLookup',
      target: succ,
      via: [],
      trail: [far.peer],
      depth: 1,
    }),
  },
  {
    when: 'an attempt to merge with its neighbours',
    counter: 'ring.mergeKnown',
    from: 'far',
    message: ({ pred, succ }) => ({ type: 'ring.tryMerge', cpred: pred, csucc: succ, depth: 1 }),
  },
  {
    when: 'a mergeHint whose path does not lead over its sender',
    counter: 'ring.strangeHint',
    from: 'far',
    message: ({ succ }) => ({ type: 'ring.mergeHint', target: succ, way: [succ.peer], rounds: 1 }),
  },
  {
    when: 'an answer to an unknown request',
    counter: 'route.answerLate',
    from: 'far',
    message: ({ self, far }) => ({
      type: 'route.answer',
      request: 999_999,
      trail: [self.peer],
      payload: { type: 'ring.iAm', src: far, isPlaced: true },
    }),
  },
  {
    when: 'a pong with a time in the future',
    counter: 'detector.strangePong',
    from: 'far',
    message: () => ({ type: 'detector.pong', sentMs: 10 ** 12 }),
  },
  {
    when: 'a signaling answer for an ended session',
    counter: 'link.signalLate',
    from: 'succ',
    message: ({ self, far }) => ({
      type: 'link.signal',
      from: far,
      to: self.peer,
      position: self.position,
      session: 'over' as SessionId,
      isOffer: false,
      data: '',
      path: [],
      trail: [far.peer],
    }),
  },
  {
    when: 'an offer in its own name',
    counter: 'link.strangeSignal',
    from: 'succ',
    message: ({ self }) => ({
      type: 'link.signal',
      from: self,
      to: self.peer,
      position: self.position,
      session: 'own' as SessionId,
      isOffer: true,
      data: '',
      path: [],
      trail: [self.peer],
    }),
  },
  {
    when: 'an unreachable notice for an abandoned offer',
    counter: 'link.unreachableLate',
    from: 'succ',
    message: ({ self, far }) => ({
      type: 'link.unreachable',
      from: far.peer,
      to: self.peer,
      session: 'over' as SessionId,
      path: [],
    }),
  },
];

describe('a peer of the ring that ignores a message', () => {
  const sim = grow(12, { seed: 1, config: { hasReplicas: false } });
  const [host] = sim.members;
  if (!host?.peer) throw new Error('the ring has members');
  const { peer } = host;
  const refOf = (of: SimulatedPeer | undefined): PeerRef => {
    if (!of?.peer) throw new Error('a peer is missing');
    return of.peer.ring.state.self;
  };
  const { self, succ, pred, successors, predList } = peer.ring.state;
  const isNear = (id: PeerId): boolean =>
    [self, succ, pred, ...successors.slice(0, 2)].some(ref => ref.peer === id) || predList.has(id);
  const far = refOf(sim.members.find(({ id }) => !isNear(id) && peer.links.isOpen(id)));
  const cast: Cast = { self, succ, pred, far };

  for (const { when, counter, from, message } of ROWS) {
    it(`counts ${when} as ${counter}, and keeps its position and neighbours`, () => {
      const before = peer.counters.get(counter) ?? 0;
      sim.inject(host, cast[from].peer, encodeMessage(message(cast)));
      expect(peer.counters.get(counter)).to.equal(before + 1);
      const after = peer.ring.state;
      expect([after.self, after.succ, after.pred]).to.deep.equal([self, succ, pred]);
      expect(after.standing).to.equal('member');
    });
  }
});
