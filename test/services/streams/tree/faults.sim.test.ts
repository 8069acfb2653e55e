import { expect } from 'chai';
import { Audience, KBPS, type Viewer } from '../../../../bench/streams/simulated/audience.ts';
import type { Line } from '../../../../bench/streams/simulated/pipes.ts';
import { isLong, seedsTo } from '../../../support/scale.ts';

/* Single faults in a small tree, on the model of pipes. The model checks order, dependencies and cycles. */

/** Twelve viewers with three places each, after the tree has settled. */
function settled(seed: number, line: Partial<Line> = {}): Audience {
  const audience = new Audience(seed);
  audience.gather(12, 3_000, { uploadKbps: 2_200, ...line });
  audience.run(9_000);
  expect(audience.playing()).to.have.length(12);
  audience.run(audience.random.between(0, 2_000));
  audience.resetScreens();
  return audience;
}

function busiestRelay(audience: Audience): Viewer {
  const childrenOf = ({ node }: Viewer): number => node.stats.children;
  const [relay] = [...audience.viewers].sort((a, b) => childrenOf(b) - childrenOf(a));
  expect(childrenOf(relay!)).to.be.above(1);
  return relay!;
}

const but = ({ viewers }: Audience, one: Viewer): Viewer[] => [...viewers].filter(v => v !== one);
const longestFreeze = (viewers: Iterable<Viewer>): number =>
  Math.max(...Array.from(viewers, ({ screen }) => screen.pictureGapMsMax));
const fewestPictures = (viewers: Iterable<Viewer>): number =>
  Math.min(...Array.from(viewers, ({ screen }) => screen.pictures));

describe('a path', () => {
  it('keeps a viewer from attaching below itself', () => {
    // In a chain, the only free place is at the end of the first viewer's own subtree.
    const audience = new Audience(1, { sourceUploadKbps: 750 });
    audience.gather(3, 6_000, { uploadKbps: 750 });
    expect(audience.depth).to.equal(3);
    audience.source.node.setUpload(0);
    audience.run(3_500);
    expect(audience.childrenOf(audience.source)).to.have.length(1);
    expect(audience.playing()).to.have.length(3);
  });
});

for (const seed of seedsTo(isLong ? 10 : 1)) {
  describe(`a tree of relays (seed ${seed})`, () => {
    for (const [how, freezeMsMax] of [['close', 300] as const, ['crash', 1_000] as const]) {
      it(`loses no picture and freezes under ${freezeMsMax} ms after a relay's ${how}`, () => {
        // On ordinary lines, key frames and retransmissions make gaps of up to 350 ms without any fault.
        const audience = settled(seed, { uplinkKbps: 100_000 });
        audience.remove(busiestRelay(audience), how);
        audience.run(8_000);
        expect(longestFreeze(audience.viewers)).to.be.below(freezeMsMax);
        expect(fewestPictures(audience.viewers)).to.be.at.least(230);
      });
    }

    it('freezes under 1 s while a relay is stopped, and takes it back afterwards', () => {
      const audience = settled(seed);
      const relay = busiestRelay(audience);
      relay.tab.halt(5_000);
      audience.run(9_000);
      expect(longestFreeze(but(audience, relay))).to.be.below(1_000);
      expect(audience.playing()).to.have.length(12);
    });

    it('shows pictures within 3 s after the source has reloaded', () => {
      const audience = settled(seed);
      audience.source.tab.halt();
      audience.run(2_000);
      expect([...audience.viewers].map(({ node }) => node.state)).not.to.include('playing');
      const { claim: old } = audience.source;
      audience.publish();
      audience.run(3_000);
      expect(audience.playing()).to.have.length(12);
      for (const { node } of audience.viewers) node.follow(old);
      audience.run(1_000);
      expect(audience.playing(), 'after a claim of a lower epoch').to.have.length(12);
    });

    it('isolates a relay that is cut to 300 kbit/s, and restores it afterwards', () => {
      const audience = settled(seed);
      const slow = busiestRelay(audience);
      slow.tab.line.downlinkKbps = 300;
      audience.run(10_000);
      const changesBefore = audience.levelChanges;
      const picturesBefore = slow.screen.pictures;
      slow.screen.soundGapMsMax = 0;
      audience.run(30_000);
      expect(audience.levelChanges - changesBefore, 'changes of level').to.be.at.most(2);
      expect(slow.screen.pictures - picturesBefore, 'its key frames').to.be.at.least(8);
      expect(slow.screen.soundGapMsMax, 'the longest wait for sound').to.be.below(400);
      expect(slow.node.stats).to.include({ children: 0, places: 0 });
      expect(slow.screen.sounds, 'its sound').to.be.above(0.95 * 40 * 50);
      const others = but(audience, slow);
      const pictures = others.reduce((sum, { screen }) => sum + screen.pictures, 0);
      expect(pictures / others.length, 'pictures of others').to.be.above(0.99 * 40 * 30);
      slow.tab.line.downlinkKbps = 20_000;
      audience.run(30_000);
      expect(slow.node.stats).to.include({ level: 'full', places: 3 });
      expect(audience.source.node.targetKbps).to.equal(KBPS);
    });

    it('moves the children of a relay whose upload is turned off, without a freeze', () => {
      const audience = settled(seed);
      const relay = busiestRelay(audience);
      relay.node.setUpload(0);
      audience.run(5_100);
      expect(relay.node.stats.children).to.equal(0);
      expect(longestFreeze(audience.viewers)).to.be.below(300);
    });

    it('takes children from a relay whose line is slower than its budget', () => {
      const audience = settled(seed);
      const relay = busiestRelay(audience);
      relay.tab.line.uplinkKbps = 1_000;
      audience.run(19_000);
      expect(relay.node.stats.children).to.be.at.most(1);
      audience.run(41_000);
      const levels = [...audience.viewers].map(({ node }) => node.stats.level);
      expect(levels.filter(level => level !== 'full').length).to.be.at.most(2);
    });

    it('puts a relay above viewers that came earlier and do not upload', () => {
      const audience = new Audience(seed);
      audience.gather(4, 1_000, { uploadKbps: 0 });
      audience.run(3_000);
      audience.resetScreens();
      const early = [...audience.viewers];
      const relay = audience.join({ uploadKbps: 2_200 });
      audience.run(8_000);
      expect(relay.node.stats).to.include({ depth: 1, children: 1 });
      expect(longestFreeze(early)).to.be.below(300);
    });

    it('promotes a relay that has proved more places', () => {
      const audience = new Audience(seed);
      audience.gather(8, 4_000, { uploadKbps: 750 });
      const strong = audience.join({ uploadKbps: 5_700 });
      audience.run(2_000);
      expect(strong.node.stats.depth).to.be.above(1);
      audience.gather(8, 4_000, { uploadKbps: 0 });
      audience.run(30_000);
      expect(strong.node.stats.depth).to.equal(1);
      expect(audience.playing()).to.have.length(17);
    });

    it('lowers the bitrate to make places, lets the rest wait, and raises it when they leave', () => {
      const audience = new Audience(seed);
      audience.gather(4, 1_000, { uploadKbps: 0 });
      audience.run(6_000); // Their own catch-up stays in the source's upload window for 5 s.
      audience.resetScreens();
      const early = [...audience.viewers];
      audience.gather(6, 1_000, { uploadKbps: 0 });
      audience.run(70_000);
      expect(longestFreeze(early)).to.be.below(300);
      expect(audience.playing()).to.have.length(8);
      const waiting = [...audience.viewers].filter(({ node }) => node.waitingFor === 'place');
      expect(waiting).to.have.length(2);
      expect(audience.source.node.stats).to.include({ waiting: 2, viewers: 8, targetKbps: 254 });
      for (const viewer of [...audience.viewers].slice(4)) audience.remove(viewer, 'close');
      audience.run(120_000);
      expect(audience.source.node.targetKbps).to.equal(KBPS);
    });

    it('keeps one place for a browser when its first tab closes', () => {
      const audience = new Audience(seed);
      audience.gather(4, 200, { uploadKbps: 0, browser: 'shared' });
      audience.run(5_000);
      expect(audience.childrenOf(audience.source)).to.have.length(1);
      audience.remove(audience.childrenOf(audience.source)[0]!, 'close');
      audience.run(8_000);
      expect(audience.playing()).to.have.length(3);
      expect(audience.childrenOf(audience.source)).to.have.length(1);
    });
  });
}
