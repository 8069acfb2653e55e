import { expect } from 'chai';
import { distance, SPACE, toId, type Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import type { LinkMessage } from '../../../src/core/ring/link-message.ts';
import type { LinkEvent } from '../../../src/core/ring/link-table.ts';
import { RingState } from '../../../src/core/ring/ring-state.ts';
import type { FingerMessage } from '../../../src/core/routing/finger-message.ts';
import {
  FINGER_CONFIG,
  FingerTable,
  type FingerEvent,
} from '../../../src/core/routing/finger-table.ts';
import { linksOf, Recorder } from '../ring/recorder.ts';

type OnAnswer = (found: { owner: PeerRef; from: Id } | null) => void;

function at(name: string, eighths: number, incarnation = 1): PeerRef {
  return { peer: name as PeerId, incarnation, position: toId(Math.floor((eighths * SPACE) / 8)) };
}

/** A peer at 0 with its successor at 1/8, its predecessor at 7/8, and arity 2: ideals 4/8, 2/8. */
function table(arity = 2) {
  const self = at('self', 0);
  const out = new Recorder<FingerMessage | LinkMessage, FingerEvent | LinkEvent>();
  const ring = new RingState(self);
  ring.standing = 'member';
  ring.succ = at('succ', 1);
  ring.successors = [ring.succ];
  ring.pred = at('pred', 7);
  const links = linksOf(self);
  const lookups = new Map<number, OnAnswer>();
  const fingers = new FingerTable(
    {
      ring,
      links,
      lookup: (ideal, _, onAnswer) => lookups.set((ideal / SPACE) * 8, onAnswer),
    },
    { ...FINGER_CONFIG, arity },
  );
  const up = (ref: PeerRef) => {
    links.onUp(ref.peer, null, { incarnation: ref.incarnation, kind: 'simulated' }, out);
    fingers.onLinkUp(ref.peer, ref.incarnation, out);
  };
  const round = () => {
    out.now += 60_000;
    fingers.onTimer('fingers.refresh', out);
  };
  const hear = (from: string, message: FingerMessage) =>
    fingers.onMessage(from as PeerId, message, out);
  const owns = (ref: PeerRef, fromEighths: number) =>
    hear(ref.peer, { type: 'route.fingerOk', owner: ref, from: at('', fromEighths).position });
  /** Finds `ref` by a lookup of this ideal, links to it and hears its range. */
  const find = (ref: PeerRef, idealEighths: number, fromEighths: number) => {
    fingers.wake(out);
    round();
    lookups.get(idealEighths)?.({ owner: ref, from: at('', fromEighths).position });
    up(ref);
    owns(ref, fromEighths);
    out.take();
  };
  const held = () =>
    Object.fromEntries(fingers.fingers.map(({ ideal, ref }) => [(ideal / SPACE) * 8, ref.peer]));
  return { out, ring, links, lookups, fingers, up, round, hear, owns, find, held };
}

describe('FingerTable', () => {
  it('rejects an invalid arity', () => {
    for (const arity of [1, 17, 2.5, NaN]) expect(() => table(arity)).to.throw(RangeError);
  });

  it('looks up missing fingers, and adopts one only when the owner confirms it over a direct link', () => {
    const { out, lookups, fingers, up, round, owns, held } = table();
    fingers.wake(out);
    round();
    expect([...lookups.keys()]).to.have.members([4, 2]);
    const far = at('far', 5);
    lookups.get(4)?.({ owner: far, from: at('', 3).position });
    expect(held(), 'the answer came by others').to.deep.equal({});
    expect(out.take().links.some(line => line.startsWith('dial far'))).to.equal(true);
    up(far);
    const ideals = [at('', 4).position];
    expect(out.take().sent.at(-1)).to.deep.equal({
      to: 'far',
      message: { type: 'route.useFinger', src: at('self', 0), ideals },
    });
    owns(far, 3);
    expect(held()).to.deep.equal({ 4: 'far' });
    expect(out.take().events).to.deep.equal([{ type: 'fingers.changed' }]);
  });

  it('asks the successor that seems to own an ideal before it looks it up', () => {
    const { out, ring, lookups, fingers, round } = table();
    ring.successors = [ring.succ, at('second', 2.5)];
    fingers.wake(out);
    round();
    expect([...lookups.keys()]).to.deep.equal([4]);
    expect(out.take().links.some(line => line.startsWith('dial second'))).to.equal(true);
  });

  it('follows a hint, and replaces the finger only when the named peer confirms it', () => {
    const { out, fingers, up, owns, find, held } = table();
    const far = at('far', 6);
    find(far, 4, 3);
    const better = at('better', 5);
    const ideal = at('', 4).position;
    fingers.onMessage(far.peer, { type: 'route.badFinger', ideal, better }, out);
    expect(held(), 'a hint changes nothing').to.deep.equal({ 4: 'far' });
    up(better);
    owns(better, 3.5);
    expect(held()).to.deep.equal({ 4: 'better' });
    const { sent } = out.take();
    expect(sent.at(-1), 'the former one is told').to.deep.equal({
      to: 'far',
      message: { type: 'route.useFinger', src: at('self', 0), ideals: [] },
    });
  });

  it('looks an ideal up again instead of following a long chain of hints', () => {
    const { out, lookups, fingers, up, round } = table();
    fingers.wake(out);
    round();
    const ideal = at('', 4).position;
    // Somebody claimed it who stands far behind.
    lookups.get(4)?.({ owner: at('step 0', 7), from: at('', 3).position });
    lookups.clear();
    let stepCount = 0;
    for (; stepCount < 50; stepCount++) {
      const teller = at(`step ${stepCount}`, 7 - stepCount / 20);
      const better = at(`step ${stepCount + 1}`, 7 - (stepCount + 1) / 20);
      up(teller);
      fingers.onMessage(teller.peer, { type: 'route.badFinger', ideal, better }, out);
      if (!out.take().links.some(line => line.startsWith(`dial ${better.peer}`))) break;
    }
    expect(stepCount).to.be.within(4, 16);
    round();
    expect(lookups.has(4)).to.equal(true);
  });

  it('ignores a hint that is not from the finger, or that leads away from the ideal', () => {
    const { out, hear, up, find } = table();
    const far = at('far', 6);
    find(far, 4, 3);
    up(at('liar', 1.5));
    out.take();
    const ideal = at('', 4).position;
    const hint = (from: string, eighths: number) =>
      hear(from, { type: 'route.badFinger', ideal, better: at('better', eighths) });
    hint('liar', 5);
    hint('far', 7);
    hint('far', 3.5);
    expect(out.take()).to.deep.equal({ sent: [], events: [], links: [] });
    expect(out.counts.get('fingers.lateCorrection')).to.equal(1);
    expect(out.counts.get('fingers.strangeCorrection')).to.equal(2);
  });

  it('ignores a fingerOk that is unsolicited, names another peer or run, or covers its own position', () => {
    const { out, hear, up, owns, find, held } = table();
    find(at('far', 6), 4, 3);
    const from = at('', 1).position;
    up(at('other', 5));
    owns(at('other', 5), 3);
    hear('other', { type: 'route.fingerOk', owner: at('far', 6), from });
    hear('far', { type: 'route.fingerOk', owner: at('far', 6, 2), from });
    owns(at('far', 6), 7);
    expect(held()).to.deep.equal({ 4: 'far' });
    expect(out.counts.get('fingers.strayOk'), 'never asked').to.equal(1);
    expect(out.counts.get('fingers.strangeSource')).to.equal(2);
    expect(out.counts.get('fingers.strangeRange')).to.equal(1);
  });

  it('looks an ideal up again when its finger repeatedly reports a range without it', () => {
    const { lookups, round, owns, up, find, held } = table();
    const far = at('far', 6);
    find(far, 4, 3);
    lookups.clear();
    for (let i = 0; i < 2; i++) {
      round();
      expect(lookups.has(4), 'a hint comes sooner').to.equal(false);
      owns(far, 5);
    }
    round();
    const better = at('better', 4.5);
    lookups.get(4)?.({ owner: better, from: at('', 3.5).position });
    expect(held()).to.deep.equal({ 4: 'far' });
    up(better);
    owns(better, 3.5);
    expect(held()).to.deep.equal({ 4: 'better' });
  });

  it('loses a finger with its link, and looks its ideals up again', () => {
    const { out, links, lookups, fingers, round, find, held } = table();
    find(at('far', 6), 4, 3);
    lookups.clear();
    links.onDown('far' as PeerId, out);
    fingers.onLost('far' as PeerId, out);
    expect(held()).to.deep.equal({});
    round();
    expect(lookups.has(4)).to.equal(true);
  });

  it('backs off from dialing a finger that it could not reach', () => {
    const { out, links, lookups, fingers, round } = table();
    const far = at('far', 6);
    const attempts: number[] = [];
    fingers.wake(out);
    for (let i = 0; i < 64; i++) {
      out.now += 1_000 - 60_000;
      round();
      lookups.get(4)?.({ owner: far, from: at('', 3).position });
      if (!out.take().links.some(line => line.startsWith('dial far'))) continue;
      attempts.push(i);
      links.hangUp(far.peer, out);
      fingers.onLinkFailed(far.peer, out);
      lookups.delete(4);
    }
    expect(attempts.length).to.be.within(4, 8);
    const pauses = attempts.slice(1).map((attempt, i) => attempt - (attempts[i] as number));
    expect(pauses).to.deep.equal([...pauses].sort((a, b) => a - b));
  });

  it('refreshes half of its fingers in each round while nothing changes', () => {
    const { out, fingers, round, find } = table();
    find(at('far', 6), 4, 3);
    find(at('near', 2.5), 2, 1.5);
    for (let i = 0; i < 10; i++) round();
    out.take();
    const asked: string[] = [];
    for (let i = 0; i < 4; i++) {
      round();
      const { sent } = out.take();
      expect(sent.length).to.equal(1);
      asked.push(...sent.map(({ to }) => to));
    }
    expect(new Set(asked)).to.deep.equal(new Set(['far', 'near']));
    expect(fingers.fingers.length).to.equal(2);
  });
});

describe('FingerUsers', () => {
  function usedBy(...names: string[]) {
    const made = table();
    const { out, fingers, up } = made;
    for (const name of names) {
      const user = at(name, 3);
      up(user);
      const ideals = [at('', 7.25).position, at('', 7.75).position];
      fingers.onMessage(user.peer, { type: 'route.useFinger', src: user, ideals }, out);
    }
    return made;
  }

  it('reports its range to a peer that uses it as a finger, and forgets a peer that stops', () => {
    const { out, fingers } = usedBy('user');
    expect(out.take().sent.at(-1)).to.deep.equal({
      to: 'user',
      message: { type: 'route.fingerOk', owner: at('self', 0), from: at('', 7).position },
    });
    expect(fingers.needs('user' as PeerId)).to.equal(true);
    const gone = { type: 'route.useFinger', src: at('user', 3), ideals: [] } as const;
    fingers.onMessage('user' as PeerId, { ...gone, ideals: [] }, out);
    expect(fingers.needs('user' as PeerId)).to.equal(false);
    expect(out.take().sent).to.deep.equal([]);
  });

  it('sends one badFinger for each better peer, only to users whose ideals it has lost', () => {
    const { out, ring, fingers, up } = usedBy('user', 'other');
    const src = at('bystander', 2);
    up(src);
    const ideals = [at('', 7.9).position];
    fingers.onMessage(src.peer, { type: 'route.useFinger', src, ideals }, out);
    out.take();
    ring.pred = at('joined', 7.8);
    fingers.onRangeChanged(out);
    expect(out.take().sent, 'a moment later, with what else changes').to.deep.equal([]);
    fingers.onTimer('fingers.tell', out);
    const expected = { type: 'route.badFinger', ideal: at('', 7.25).position, better: ring.pred };
    expect(out.take().sent).to.deep.equal([
      { to: 'user', message: expected },
      { to: 'other', message: expected },
    ]);
  });

  it('corrects a wrong finger on use at a limited rate, and never a right one', () => {
    const { out, ring, fingers } = usedBy('user');
    const user = 'user' as PeerId;
    out.take();
    fingers.onUsed(user, at('', 7.25).position, out);
    expect(out.take().sent, 'right').to.deep.equal([]);
    ring.pred = at('joined', 7.5);
    out.now += 10_000;
    for (let i = 0; i < 5; i++) fingers.onUsed(user, at('', 7.25).position, out);
    fingers.onUsed(user, at('', 7.75).position, out);
    const { sent } = out.take();
    expect(sent.map(({ message }) => message.type)).to.deep.equal(['route.badFinger']);
  });

  it('names the nearest known peer for each lost ideal, not only its predecessor', () => {
    const { out, ring, fingers } = usedBy('user');
    out.take();
    ring.pred = at('third', 7.8);
    ring.chain = [ring.pred, at('second', 7.6), at('first', 7.3), at('before', 7)];
    fingers.onRangeChanged(out);
    fingers.onTimer('fingers.tell', out);
    const named = out.take().sent.map(({ message }) => {
      if (message.type !== 'route.badFinger') throw new Error(message.type);
      const { ideal, better } = message;
      expect(distance(ideal, better.position)).to.be.below(distance(ideal, ring.pred.position) + 1);
      return better.peer;
    });
    expect(named).to.deep.equal(['first', 'third']);
  });
});
