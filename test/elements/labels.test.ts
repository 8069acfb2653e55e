import { expect } from 'chai';
import type { ReplicaSnapshot, RingSnapshot } from '../../src/api/monitoring/snapshot.ts';
import { SPACE } from '../../src/core/kernel/identifier.ts';
import type { PeerRef } from '../../src/core/kernel/machine.ts';
import { composeCommit } from '../../src/elements/ring-transaction/commit-scene.ts';
import { tellCommit } from '../../src/elements/ring-transaction/commit-story.ts';
import { overlaps, touches, type Box, type Disc } from '../../src/elements/ring-view/labels.ts';
import { ringModel } from '../../src/elements/ring-view/model.ts';
import { composeScene, targetPlaces } from '../../src/elements/ring-view/scene.ts';
import { stageFor } from '../../src/elements/ring-view/stage.ts';
import { peerNames } from '../../src/elements/shared/names.ts';
import { commitOf } from './commit-fixtures.ts';
import { randomRefs, ref, replicasOf, ringOf, seeded } from './fixtures.ts';

/*
 * Goal: with up to nine peers, each has its label, and no label, dot or pin covers another. Method: the scenes of many
 * random rings. `ring-view.page.test.ts` checks that a browser draws the labels where a scene puts them.
 */

/** The widths of the drawing on phones of 360 and 390 px, and on a laptop. */
const WIDTHS_PX = [328, 358, 480, 620];
const SEED_COUNT = 40;
/** The segments around the dot of an owner end this far outside of it. */
const HELD_PX = 5.25;

/** Every second ring has all its peers in one tenth of the circle. */
function* smallRings(): Generator<{ refs: PeerRef[]; seed: number }> {
  for (let peerCount = 1; peerCount <= 9; peerCount++) {
    for (let seed = 1; seed <= SEED_COUNT; seed++) {
      const start = Math.floor(seeded(seed)() * 0.9 * SPACE);
      const crowded = ({ peer, position }: PeerRef) => ref(peer, start + Math.floor(position / 10));
      const refs = randomRefs(peerCount, 100 * peerCount + seed);
      yield { refs: seed % 2 === 0 ? refs.map(crowded) : refs, seed };
    }
  }
}

function collisions(labels: readonly Box[], discs: readonly Disc[]): string[] {
  const meets = (a: Disc, b: Disc): boolean =>
    Math.hypot(a.centre.x - b.centre.x, a.centre.y - b.centre.y) < a.radius + b.radius;
  const hasPair = <T>(list: readonly T[], test: (a: T, b: T) => boolean): boolean =>
    list.some((one, i) => list.slice(i + 1).some(other => test(one, other)));

  return [
    ...(hasPair(labels, overlaps) ? ['two labels'] : []),
    ...(hasPair(discs, meets) ? ['two dots or pins'] : []),
    ...(labels.some(box => discs.some(disc => touches(box, disc))) ? ['a label and a dot'] : []),
  ];
}

function ringFaults(
  snapshot: RingSnapshot,
  replicas: ReplicaSnapshot[],
  widthPx: number,
): string[] {
  const model = ringModel(snapshot, { replicas });
  const stage = stageFor({ widthPx, peerCount: model.peers.length, nameLength: 5 });
  const scene = composeScene(model, {
    stage,
    places: targetPlaces(model, stage),
    active: undefined,
  });

  const dots = scene.peers.map(({ peer, centre, radius }) => ({
    centre,
    radius: radius + (peer.replicas.length > 0 ? HELD_PX : 0),
  }));
  const pins = scene.replicas.map(({ pin }) => ({ centre: pin, radius: stage.pinPx }));
  const boxes = scene.labels.map(({ box }) => box);
  const lacking = boxes.length < dots.length ? ['a label is missing'] : [];
  return [...lacking, ...collisions(boxes, [...dots, ...pins])];
}

function commitFaults(refs: readonly PeerRef[], widthPx: number): string[] {
  const ids = refs.map(({ peer }) => peer);
  const items = [{ key: 'key', isRead: false, participants: ids }];
  const trace = { ...commitOf(refs), items };
  const places = {
    refs: new Map(refs.map(each => [each.peer, each])),
    names: peerNames(ids),
    self: ids[0],
  };
  const stage = stageFor({ widthPx, peerCount: refs.length, nameLength: 7, lineCount: 3 });
  const moment = { phases: tellCommit(trace), phase: 0, progress: 1, stage, hasRoles: false };
  const scene = composeCommit(
    { name: '', number: 1, trace, places },
    { ...moment, gone: new Set() },
  );

  const boxes = scene.labels.map(({ box }) => box);
  const lacking = boxes.length < refs.length ? ['a label is missing'] : [];
  const dots = scene.actors.map(({ centre, radius }) => ({ centre, radius: radius + HELD_PX }));
  return [...lacking, ...collisions(boxes, dots)];
}

describe('the labels of up to nine peers', () => {
  function expectNoFaults(faultsOf: (refs: PeerRef[], seed: number, widthPx: number) => string[]) {
    const faults = [...smallRings()].flatMap(({ refs, seed }) =>
      WIDTHS_PX.flatMap(widthPx =>
        faultsOf(refs, seed, widthPx).map(
          fault => `${refs.length} peers, seed ${seed}, ${widthPx} px: ${fault}`,
        ),
      ),
    );
    expect(faults).to.deep.equal([]);
  }

  it('are all drawn, clear of each other and of the pins, in spread placement', () => {
    expectNoFaults((refs, seed, widthPx) =>
      ringFaults(ringOf(refs), replicasOf(`key ${seed}`, refs), widthPx),
    );
  });

  it('are all drawn, clear of each other and of the pins, in compact placement', () => {
    expectNoFaults((refs, seed, widthPx) => {
      const random = seeded(seed);
      const anyPeer = (): PeerRef => refs[Math.floor(random() * refs.length)]!;
      const replicas = replicasOf('key', refs).map(replica => ({ ...replica, owner: anyPeer() }));
      return ringFaults({ ...ringOf(refs), placement: 'compact' }, replicas, widthPx);
    });
  });

  it('are all drawn, clear of each other, in a commit', () => {
    expectNoFaults((refs, _seed, widthPx) => commitFaults(refs, widthPx));
  });
});
