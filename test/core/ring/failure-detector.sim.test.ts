import { expect } from 'chai';
import { TIMER_SLACK, type PeerId } from '../../../src/core/kernel/machine.ts';
import {
  DETECTOR_CONFIG,
  FailureDetector,
  type DetectorEvent,
} from '../../../src/core/ring/failure-detector.ts';
import type { DetectorMessage } from '../../../src/core/ring/link-message.ts';
import { EventQueue } from '../../../src/simulation/world/event-queue.ts';
import { Random } from '../../../src/simulation/index.ts';
import { Recorder } from './recorder.ts';

const peer = 'b' as PeerId;
const { tickMs } = DETECTOR_CONFIG;

type Out = Recorder<DetectorMessage, DetectorEvent>;

function watching(isNear = true): { detector: FailureDetector; out: Out } {
  const detector = new FailureDetector();
  const out: Out = new Recorder();
  detector.start(out);
  detector.watch(peer, out);
  if (isNear) detector.setNear(new Set([peer]), out);
  return { detector, out };
}

/** Ticks until the peer is suspected; the silence that took, or null. */
function silenceUntilSuspected(detector: FailureDetector, out: Out, withinMs: number) {
  const beganMs = out.now;
  while (out.now - beganMs < withinMs) {
    out.now += tickMs;
    detector.onTick(out);
    if (out.take().events.some(({ type }) => type === 'detector.suspect')) return out.now - beganMs;
  }
  return null;
}

describe('FailureDetector', () => {
  it('suspects a silent neighbour within two seconds, but not before one has passed', () => {
    const { detector, out } = watching();
    const silenceMs = silenceUntilSuspected(detector, out, 10_000);
    expect(silenceMs).to.be.within(1_000, 2_000);
    expect(detector.isSuspected(peer)).to.equal(true);
  });

  it('gives peers time to answer after its own tick came late', () => {
    const { detector, out } = watching();
    out.now += 60_000;
    detector.onTick(out);
    expect(out.take().events).to.deep.equal([]);
    expect(silenceUntilSuspected(detector, out, 900)).to.equal(null);
  });

  it('ends a suspicion on any message, and lengthens the timeout each time', () => {
    const { detector, out } = watching();
    const silences: number[] = [];
    for (let i = 0; i < 4; i++) {
      silences.push(silenceUntilSuspected(detector, out, 60_000) ?? Infinity);
      detector.onHeard(peer, out);
      expect(out.take().events).to.deep.equal([{ type: 'detector.alive', peer }]);
    }
    for (let i = 1; i < 4; i++) expect(silences[i]).to.be.above(silences[i - 1]!);
  });

  it('reports a suspicion once, and nothing for a peer that it no longer watches', () => {
    const { detector, out } = watching();
    silenceUntilSuspected(detector, out, 10_000);
    expect(silenceUntilSuspected(detector, out, 10_000)).to.equal(null);
    detector.forget(peer);
    detector.onHeard(peer, out);
    expect(out.take().events).to.deep.equal([]);
  });

  it('restarts the timeout of a distant peer that becomes a neighbour', () => {
    const { detector, out } = watching(false);
    for (let i = 0; i < 10; i++) {
      out.now += tickMs;
      detector.onTick(out);
    }
    detector.setNear(new Set([peer]), out);
    detector.onTick(out);
    expect(out.take().events).to.deep.equal([]);
  });

  it('suspects a peer with certainty when its Web Lock is released', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockReleased', out);
    expect(out.take().events).to.deep.equal([{ type: 'detector.suspect', peer, isCertain: true }]);
  });

  it('pings a peer rarely, and tolerates its silence, while its Web Lock is held', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockHeld', out);
    let [tickCount, pingCount] = [0, 0];
    while (out.now < 150_000) {
      out.now = out.timers.get('detector.tick')!;
      detector.onTick(out);
      tickCount += 1;
      const { sent, events } = out.take();
      expect(events).to.deep.equal([]);
      if (sent.length === 0) continue;
      pingCount += 1;
      detector.onHeard(peer, out);
    }
    expect(pingCount).to.be.within(4, 6);
    expect(tickCount, 'hardly more than one a second').to.be.below(180);
  });

  it('sends an extra heartbeat only if its tick is later than the timer slack', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockHeld', out);
    for (let i = 0; i < 5; i++) {
      const dueMs = out.timers.get('detector.tick')!;
      out.now = dueMs + TIMER_SLACK * (dueMs - out.now);
      detector.onStep(out); // Another timer that rings with it.
      expect(out.take().sent).to.deep.equal([]);
      detector.onTick(out);
      detector.onHeard(peer, out);
    }
    out.now = out.timers.get('detector.tick')! + 1_000;
    detector.onStep(out);
    expect(out.take().sent, 'one that is late says that it is there').to.have.length(1);
  });

  it('suspects a hung peer whose lock is held after the usual timeout, once it has a request for it', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockHeld', out);
    out.now = 1_100; // In the middle of a rest.
    detector.onTick(out);
    out.now += 300;
    const askedMs = out.now;
    detector.onAsked(peer, false, out);
    while (!detector.isSuspected(peer)) {
      out.now = out.timers.get('detector.tick')!;
      detector.onTick(out);
    }
    const other = watching();
    expect(out.now - askedMs).to.equal(silenceUntilSuspected(other.detector, other.out, 10_000));
  });

  it('suspects a peer whose lock is held if it does not answer an upkeep message', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockHeld', out);
    out.now = 1_100;
    detector.onAsked(peer, true, out);
    expect(silenceUntilSuspected(detector, out, 3_000)).to.be.below(2_500);
  });

  it('uses the usual timeout for a new run of a peer until its lock is known to be held', () => {
    const { detector, out } = watching();
    detector.onEvidence(peer, 'lockHeld', out);
    detector.watch(peer, out);
    expect(silenceUntilSuspected(detector, out, 2_000)).to.be.a('number');
  });

  it('shortens the timeout with stronger evidence, and resets it on a message', () => {
    const silences = ([null, 'disconnected', 'closed'] as const).map(evidence => {
      const { detector, out } = watching();
      if (evidence) detector.onEvidence(peer, evidence, out);
      const silenceMs = silenceUntilSuspected(detector, out, 10_000) ?? Infinity;
      detector.onHeard(peer, out);
      expect(detector.isSuspected(peer)).to.equal(false);
      return silenceMs;
    });
    expect(silences).to.deep.equal([...silences].sort((a, b) => b - a));
    expect(new Set(silences)).to.have.property('size', 3);

    const { detector, out } = watching();
    detector.onEvidence(peer, 'closed', out);
    detector.onHeard(peer, out);
    expect(silenceUntilSuspected(detector, out, 10_000)).to.equal(silences[0]);
  });

  it('pings a peer at once when its link is disconnected', () => {
    const { detector, out } = watching();
    out.now += 100;
    detector.onEvidence(peer, 'disconnected', out);
    expect(out.take().sent).to.deep.equal([
      { to: peer, message: { type: 'detector.ping', sentMs: out.now } },
    ]);
  });

  for (const throttleMs of [1_000, 60_000]) {
    it(`suspects a dead peer, and no other, when its ticks come every ${throttleMs} ms`, () => {
      const other = 'c' as PeerId;
      const { detector, out } = watching();
      detector.watch(other, out);
      detector.setNear(new Set([peer, other]), out);
      const suspected: string[] = [];
      const note = () => {
        for (const event of out.take().events) suspected.push(`${event.type} ${event.peer}`);
      };
      for (let ticks = 0; ticks < 4; ticks++) {
        const nextMs = out.now + throttleMs;
        // The other one goes on pinging: messages are not throttled.
        for (; out.now + 450 < nextMs; out.now += 450) {
          detector.onHeard(other, out);
          note();
        }
        out.now = nextMs;
        detector.onTick(out);
        note();
      }
      expect(suspected).to.deep.equal([`detector.suspect ${peer}`]);
    });
  }

  it('does not suspect a peer whose timers are throttled like its own', () => {
    const { detector, out } = watching();
    const suspected: DetectorEvent[] = [];
    for (let ticks = 0; ticks < 5; ticks++) {
      for (let i = 0; i < 10; i++) {
        out.now += 6_000;
        detector.onHeard('c' as PeerId, out); // Others are heard all the time: it does not sleep.
      }
      detector.onTick(out);
      const { sent, events } = out.take();
      suspected.push(...events);
      expect(sent.map(({ message }) => message.type)).to.deep.equal(['detector.ping']);
      out.now += 20;
      detector.onHeard(peer, out); // It answers; of itself it says nothing.
    }
    expect(suspected).to.deep.equal([]);
  });

  it('suspects its only peer although its ticks are throttled and no message arrives', () => {
    const { detector, out } = watching();
    let suspectedAfter = 0;
    for (let ticks = 1; ticks <= 5 && suspectedAfter === 0; ticks++) {
      out.now += 60_000;
      detector.onTick(out);
      if (out.take().events.some(({ type }) => type === 'detector.suspect')) suspectedAfter = ticks;
    }
    expect(suspectedAfter).to.equal(2); // The first one may have been a sleep.
  });

  it('does not count an outage as round-trip time', () => {
    const { detector, out } = watching();
    out.now = 40;
    detector.onMessage(peer, { type: 'detector.pong', sentMs: 0 }, out);
    while (!detector.isSuspected(peer)) {
      out.now += 250;
      detector.onTick(out);
    }
    const lateMs = out.now;
    out.now += 3_000;
    // All that was asked meanwhile is answered at once.
    for (let sentMs = 500; sentMs <= lateMs; sentMs += 500) {
      detector.onHeard(peer, out);
      detector.onMessage(peer, { type: 'detector.pong', sentMs }, out);
    }
    expect(detector.isSuspected(peer)).to.equal(false);
    expect(detector.roundTripMs(peer)).to.equal(40);
  });

  it('waits longer for a peer whose round trips are longer or vary more', () => {
    const silenceAfter = (roundTripsMs: readonly number[]): number => {
      const { detector, out } = watching();
      for (const roundTripMs of [...roundTripsMs, ...roundTripsMs, ...roundTripsMs]) {
        const sentMs = out.now;
        for (; out.now + tickMs < sentMs + roundTripMs; out.now += tickMs) detector.onTick(out);
        out.now = sentMs + roundTripMs;
        detector.onHeard(peer, out);
        detector.onMessage(peer, { type: 'detector.pong', sentMs }, out);
      }
      expect(out.take().events, 'never suspected so far').to.deep.equal([]);
      return silenceUntilSuspected(detector, out, 60_000) ?? Infinity;
    };
    const fastMs = silenceAfter([20, 20]);
    expect(fastMs).to.be.below(2_000);
    expect(silenceAfter([1_200, 1_200])).to.be.above(fastMs);
    expect(silenceAfter([20, 1_200])).to.be.above(fastMs);
  });

  it('caps the measured round-trip time at four seconds', () => {
    const { detector, out } = watching();
    out.now = 60_000;
    detector.onMessage(peer, { type: 'detector.pong', sentMs: 100 }, out);
    expect(detector.roundTripMs(peer)).to.be.at.most(4_000);
  });

  it('measures round trips, and ignores a pong with a time in the future', () => {
    const { detector, out } = watching();
    out.now = 500;
    detector.onMessage(peer, { type: 'detector.pong', sentMs: 501 }, out);
    expect(detector.roundTripMs(peer)).to.equal(null);
    detector.onMessage(peer, { type: 'detector.pong', sentMs: 460 }, out);
    expect(detector.roundTripMs(peer)).to.equal(40);
  });

  /**
   * Goal: completeness and eventual accuracy. Method: twelve detectors watch each other through a
   * storm of delays; a third of the peers crash; then the network calms down, and within the most
   * patience that was learnt suspicions must equal the set of the crashed.
   */
  for (let seed = 1; seed <= 10; seed++) {
    it(`suspects exactly the crashed peers once the network is calm (seed ${seed})`, () => {
      const random = new Random(seed);
      const queue = new EventQueue<() => void>();
      const peers = Array.from({ length: 12 }, (_, i) => `p${i}` as PeerId);
      const crashed = new Set<PeerId>();
      let delayMsMax = 3_000;
      let mistakeCount = 0;
      const hosts = new Map(
        peers.map(own => {
          const out: Out = new Recorder();
          return [own, { detector: new FailureDetector(), out }];
        }),
      );
      const step = (own: PeerId, nowMs: number, act: (d: FailureDetector, out: Out) => void) => {
        if (crashed.has(own)) return;
        const { detector, out } = hosts.get(own)!;
        out.now = nowMs;
        act(detector, out);
        const { sent, events } = out.take();
        for (const event of events) {
          if (event.type === 'detector.suspect' && !crashed.has(event.peer)) mistakeCount += 1;
        }
        for (const { to, message } of sent) {
          const atMs = nowMs + random.between(1, delayMsMax);
          queue.push(atMs, () =>
            step(to, atMs, (receiver, inbox) => {
              receiver.onHeard(own, inbox);
              receiver.onMessage(own, message, inbox);
            }),
          );
        }
        const tickAtMs = out.timers.get('detector.tick');
        if (tickAtMs === undefined) return;
        out.timers.delete('detector.tick');
        queue.push(tickAtMs, () => step(own, tickAtMs, (d, inbox) => d.onTick(inbox)));
      };
      const runUntil = (endMs: number) => {
        while (queue.nextMs <= endMs) queue.pop()?.item();
      };
      for (const own of peers) {
        step(own, 0, (detector, out) => {
          detector.start(out);
          for (const other of peers) if (other !== own) detector.watch(other, out);
          detector.setNear(new Set(peers), out);
        });
      }
      runUntil(20_000);
      for (const own of random.sample(peers, 4)) crashed.add(own);
      runUntil(40_000);
      delayMsMax = 20;
      runUntil(100_000);
      expect(mistakeCount, 'the storm never fooled a detector: too mild a test').to.be.above(0);
      for (const own of peers.filter(name => !crashed.has(name))) {
        const { detector } = hosts.get(own)!;
        const suspected = peers.filter(other => detector.isSuspected(other));
        expect(suspected, own).to.have.members([...crashed]);
      }
    });
  }
});
