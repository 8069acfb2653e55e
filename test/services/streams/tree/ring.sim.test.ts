import { expect } from 'chai';
import type { Frame } from '../../../../src/services/streams/frame.ts';
import { StreamError } from '../../../../src/services/streams/errors.ts';
import type { TreeNode } from '../../../../src/services/streams/tree/contract.ts';
import { openSource } from '../../../../src/services/streams/tree/open-source.ts';
import { openViewer } from '../../../../src/services/streams/tree/open-viewer.ts';
import { readTree } from '../../../../src/services/streams/tree/read-tree.ts';
import { JOIN, simulate as simulateWith, WHOLE, type Tabs } from '../../../api/pipes/world.ts';
import { codesOf } from '../../../support/errors.ts';
import { broadcast, NAME, watchOn, type Watcher } from './stage.ts';

/* Streams on real `Tabring`s of the simulator, with its pipes, store and requests. */

const CONFIG = { codec: 'vp8', width: 640, height: 360 };
/** A low bitrate keeps the runs short. The source and each relay have two places. */
const RATES = { kbps: 150, uploadKbps: 450 };

/** A source claims its name in the store, so these peers keep replicas. */
const simulate = (tabCount: number, scenario: (world: Tabs) => Promise<void>): Promise<string> =>
  simulateWith(tabCount, scenario, WHOLE);

const codeOf = codesOf(StreamError);

const flatten = (node: TreeNode): TreeNode[] => [node, ...node.children.flatMap(flatten)];
const statesOf = (watchers: readonly Watcher[]): string[] => [
  ...new Set(watchers.map(({ viewer }) => viewer.state)),
];

describe('a stream on simulated rings', () => {
  it('builds a tree, and repairs it when a relay is closed and when one is killed', () =>
    simulate(7, async ({ simulation, rings: [first, ...others] }) => {
      let watchers = others.map(ring => watchOn(simulation, ring, RATES.uploadKbps));
      expect(watchers[0]!.viewer).to.include({ state: 'waiting', waitingFor: 'source' });
      const source = await broadcast(first!, RATES);
      await simulation.sleep(5_000);
      expect(statesOf(watchers)).to.eql(['playing']);
      expect(source.stats).to.include({ viewers: 6, children: 2, depth: 2, waiting: 0 });
      expect(source.stats.levels.full).to.equal(6);
      expect(source.stats.uploadKbps).to.be.within(300, RATES.uploadKbps);
      for (const { viewer } of watchers) {
        expect(viewer.sourceNow()).to.be.closeTo(first!.environment.now(), 10);
        expect(viewer.stats.delayMs).to.be.closeTo(25 * viewer.stats.depth!, 15);
      }
      const tree = (await readTree(others[0]!, NAME))!;
      expect(flatten(tree).map(({ peer }) => peer)).to.have.members(
        [first!, ...others].map(({ id }) => id),
      );
      expect(flatten((await readTree(first!, NAME, { nodesMax: 4 }))!)).to.have.length(4);

      for (const [fault, freezeMsMax] of [['close', 200] as const, ['crash', 1_000] as const]) {
        const relay = watchers.find(({ viewer }) => viewer.stats.children > 0)!;
        watchers = watchers.filter(other => other !== relay);
        for (const { screen } of watchers) screen.reset(simulation.nowMs);
        simulation[fault](relay.ring);
        await simulation.sleep(3_000);
        for (const { screen } of watchers) {
          expect(screen.pictureGapMsMax, fault).to.be.below(freezeMsMax);
          expect(screen.pictures, fault).to.be.at.least(86);
        }
      }
    }));

  it('tells the states of the tracks to viewers behind a relay, and to those that come later', () =>
    simulate(4, async ({ simulation, rings: [first, second, third, fourth] }) => {
      const source = await broadcast(first!, { kbps: 150, uploadKbps: 220 });
      const watchers = [second!, third!].map(ring => watchOn(simulation, ring));
      const tracksOf = () => watchers.map(({ viewer }) => viewer.tracks);
      await simulation.sleep(3_000);
      expect(watchers.map(({ viewer }) => viewer.stats.depth)).to.have.members([1, 2]);
      expect(tracksOf()).to.eql([null, null]);
      const tracks = { video: 'muted', audio: 'absent' } as const;
      const counts = watchers.map(({ states }) => states.length + 1);
      source.setTracks(tracks);
      await simulation.sleep(250);
      expect(tracksOf()).to.eql([tracks, tracks]);
      expect(watchers.map(({ states }) => states.length)).to.eql(counts);
      watchers.push(watchOn(simulation, fourth!));
      await simulation.sleep(2_000);
      expect(tracksOf()).to.eql([tracks, tracks, tracks]);
      await source.stop();
      await simulation.sleep(250);
      for (const last of tracksOf()) expect(last).to.eql({ video: 'ended', audio: 'absent' });
    }));

  it('gives a name to one source, and to the next when that one reloads or stops', () =>
    simulate(4, async ({ simulation, rings }) => {
      const results = await Promise.all(
        rings.slice(0, 2).map(ring => codeOf(() => broadcast(ring, RATES))),
      );
      expect(results).to.have.members(['ok', 'taken']);
      const watcher = watchOn(simulation, rings[3]!);
      await simulation.sleep(1_000);
      expect(await codeOf(() => openSource(rings[2]!, NAME))).to.equal('taken');

      const reloaded = await simulation.reload(rings[results.indexOf('ok')]!);
      const publishedAtMs = simulation.nowMs;
      const source = await broadcast(reloaded, RATES);
      await simulation.sleep(2_000);
      expect(watcher.screen.firstPictureAtMs! - publishedAtMs).to.be.within(0, 3_000);

      await source.stop();
      expect(watcher.viewer.state).to.equal('ended');
      expect(await readTree(reloaded, NAME)).to.equal(null);
      const next = await broadcast(rings[2]!, RATES);
      expect(next.epoch).to.be.above(source.epoch);
      await simulation.sleep(1_500);
      expect(watcher.states.slice(-3)).to.eql(['ended', 'joining', 'playing']);
      await watcher.ring.leave();
      expect(watcher.viewer.state).to.equal('ended');
    }));

  it('shows a guest pictures within 3 s after a reload of the source, which holds the only replicas', () =>
    simulate(1, async ({ simulation, rings: [first] }) => {
      await broadcast(first!, RATES);
      const { screen } = watchOn(simulation, await simulation.join({ ...JOIN, role: 'guest' }));
      await simulation.sleep(2_000);
      const reloaded = await simulation.reload(first!);
      const publishedAtMs = simulation.nowMs;
      await broadcast(reloaded, RATES);
      await simulation.sleep(3_000);
      expect(screen.firstPictureAtMs! - publishedAtMs).to.be.within(0, 3_000);
    }));

  it('ends a source whose name was taken while it was cut off', () =>
    simulate(5, async ({ simulation, rings: [first, second, third] }) => {
      const errors: string[] = [];
      await broadcast(first!, { ...RATES, onEnd: ({ code }) => errors.push(code) });
      const { viewer } = watchOn(simulation, third!);
      await simulation.sleep(1_000);
      simulation.pause(first!, 9_000);
      await simulation.sleep(7_000);
      expect(viewer.error?.code).to.equal('unreachable');
      await broadcast(second!, RATES);
      await simulation.sleep(6_000);
      expect(errors).to.eql(['taken']);
      expect(viewer.state).to.equal('playing');
      expect(viewer.stats.parent).to.equal(second!.id);
    }));

  it('feeds the tabs of one browser through one place', () =>
    simulate(1, async ({ simulation, rings: [first] }) => {
      const source = await broadcast(first!, { kbps: 150, uploadKbps: 220 });
      const open = () => simulation.join(JOIN, { browser: 'shared' });
      const tabs = [await open(), await open()];
      const watchers = [...tabs, tabs[0]!, first!].map(ring => watchOn(simulation, ring, 0));
      await simulation.sleep(5_000);
      expect(statesOf(watchers)).to.eql(['playing']);
      expect(source.stats).to.include({ viewers: 4, children: 2 });
      expect(source.stats.uploadKbps).to.be.within(150, 220);
    }));

  for (const how of ['line', 'reader'] as const) {
    it(`keeps the sound of a viewer whose ${how} is cut to 300 kbit/s`, () =>
      simulate(2, async ({ simulation, rings: [first, second] }) => {
        await broadcast(first!);
        const { viewer, screen } = watchOn(simulation, second!);
        const limit = (downlinkKbps: number | null): void =>
          how === 'line'
            ? simulation.setBandwidth(second!, { downlinkKbps })
            : viewer.limitDownload(downlinkKbps);
        await simulation.sleep(1_000);
        screen.reset(simulation.nowMs);
        limit(300);
        await simulation.sleep(7_000);
        expect(viewer.stats.level).not.to.equal('full');
        limit(null);
        await simulation.sleep(1_000);
        expect(screen.sounds).to.be.at.least(395);
        expect(screen.soundGapMsMax).to.be.below(1_400);
      }));
  }

  it('carries a picture that is larger than a message of a pipe, and refuses invalid input', () =>
    simulate(2, async ({ simulation, rings: [first, second] }) => {
      const frames: Frame[] = [];
      const onFrame = (frame: Frame): void => void frames.push(frame);
      const source = await openSource(first!, NAME, { kbps: 4_000 });
      openViewer(second!, NAME, { onFrame });
      await simulation.sleep(1_000);
      const data = Uint8Array.from({ length: 600_000 }, (_, i) => i % 251);
      const picture = { captureMs: 5, layer: 0, config: CONFIG, data } as const;
      source.pushVideo({ ...picture, config: null });
      source.pushVideo(picture);
      await simulation.sleep(1_000);
      expect(frames).to.have.length(1);
      expect(frames[0]).to.deep.include({ number: 0, dependsOn: null, config: CONFIG });
      expect(Buffer.compare(frames[0]!.data, data)).to.equal(0);

      const invalid = [
        () => openSource(first!, ''),
        () => openSource(first!, 'other', { kbps: 4_001 }),
        () => openViewer(second!, NAME, { onFrame, uploadKbps: NaN }),
        () => source.configure({ uploadKbps: -1 }),
        () => source.pushVideo({ ...picture, data: new Uint8Array(3_000_000) }),
        () => source.pushVideo({ ...picture, config: { ...CONFIG, width: 0 } }),
        () => source.pushAudio({ captureMs: NaN, channels: 1, data: new Uint8Array(1) }),
      ];
      for (const call of invalid) expect(await codeOf(call)).to.equal('invalid-argument');
    }));
});
