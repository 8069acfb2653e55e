import { expect } from 'chai';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import {
  at,
  fixOf,
  idOf,
  perfectRing,
  PLACES,
  refOf,
  type HandmadeWorld,
  type Name,
} from './handmade-world.ts';

/* Clockwise stand o, p, r and s. */

function unlink(world: HandmadeWorld, a: Name, b: Name): void {
  world.forbidLink(a, b);
  world.cutLink(a, b);
}

describe('a ring in which some pairs can never have a link', () => {
  it('gives a new position to a returning peer that cannot reach the owner of its former position', () => {
    const world = perfectRing();
    world.close('p');
    world.run(500);
    world.forbidLink('p', 'r');
    world.rejoin('p', PLACES.p, ['o']);
    for (let ms = 0; ms < 120_000 && world.state('p').standing !== 'member'; ms += 1_000) {
      world.run(1_000);
    }
    expect(world.state('p').standing).to.equal('member');
    expect(refOf(world, 'p').position).to.not.equal(at(PLACES.p));
  });

  it('keeps the range of a live peer that its successor cannot reach and its predecessor reports as dead', () => {
    const world = perfectRing();
    unlink(world, 'p', 'r');
    world.run(3_000);
    expect(world.state('r').isPredSuspected).to.equal(false);
    world.say('o', 'r', { ...fixOf(refOf(world, 'o')), dead: idOf('p') } as PeerMessage);
    for (let ms = 0; ms < 3_000; ms += 50) {
      world.run(50);
      expect(world.claimants(0.15)).to.deep.equal(['p']);
    }
  });

  it('gives the range of a crashed peer to its successor, although its predecessor cannot reach the next two peers', () => {
    const world = perfectRing({ n: 0.05, ...PLACES, t: 0.9 });
    for (const name of ['r', 's']) unlink(world, 'o', name);
    world.run(3_000);
    world.crash('p');
    world.run(15_000);
    expect(world.claimants(0.15)).to.deep.equal(['r']);
  });
});
