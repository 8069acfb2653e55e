import { Random } from '../../../src/simulation/index.ts';
import { placesFor } from '../../../src/services/streams/tree/limits.ts';
import { SourceNode } from '../../../src/services/streams/tree/source-node.ts';
import { ViewerNode, type Claim } from '../../../src/services/streams/tree/viewer-node.ts';
import { Camera } from './camera.ts';
import { Internet, Tab, type Line } from './pipes.ts';
import { Screen } from './screen.ts';

export const KBPS = 600;
const SOURCE_UPLOAD_KBPS = 2_850;

export interface ViewerSetup extends Partial<Line> {
  readonly uploadKbps: number;
}

export interface Viewer {
  readonly tab: Tab;
  readonly node: ViewerNode;
  readonly screen: Screen;
  readonly uploadKbps: number;
  readonly joinedAtMs: number;
}

/** One stream and its viewers on the model of pipes. It throws when an invariant is violated. */
export class Audience {
  readonly random: Random;
  readonly internet: Internet;
  readonly viewers = new Set<Viewer>();
  /** When the source has sent each picture of the base layer. */
  readonly baseTimesMs: number[] = [];
  source!: { readonly tab: Tab; readonly node: SourceNode; readonly claim: Claim };
  levelChanges = 0;
  readonly #seen = new Map<Viewer, { level: string; cycleCount: number }>();
  /** The source's clock minus the true time, by epoch. */
  readonly #offsetsMs: number[] = [];

  readonly #frameRate: number;

  constructor(seed: number, { sourceUploadKbps = SOURCE_UPLOAD_KBPS, frameRate = 30 } = {}) {
    this.#frameRate = frameRate;
    this.random = new Random(seed);
    // The model draws a number for each message, and 32 bits are enough for that.
    let state = this.random.below(2 ** 31) + 1;
    this.internet = new Internet(() => {
      state ^= state << 13;
      state ^= state >>> 17;
      state ^= state << 5;
      return (state >>> 0) / 2 ** 32;
    });
    this.publish(sourceUploadKbps);
    this.internet.clock.every(1_000, 1_000, () => this.#check());
  }

  get nowMs(): number {
    return this.internet.clock.nowMs;
  }

  run(durationMs: number): void {
    this.internet.clock.run(durationMs);
  }

  /** Starts a source with the next epoch. The viewers hear of it within half a second. */
  publish(uploadKbps = SOURCE_UPLOAD_KBPS): void {
    const { clock } = this.internet;
    const tab = new Tab(this.internet, { uplinkKbps: 20_000, downlinkKbps: 50_000 }, uploadKbps);
    const epoch = this.#offsetsMs.push(tab.now() - this.nowMs) - 1;
    const node = new SourceNode(tab, { epoch, kbps: KBPS, uploadKbps });
    const claim = { epoch, source: tab.address, kbps: KBPS };
    this.source = { tab, node, claim };
    tab.start(node);
    const camera = new Camera(this.internet.random, this.#frameRate);
    clock.every(camera.frameMs, 1, () => {
      const frame = camera.video(node.targetKbps, tab.now());
      if (tab.isRunning && frame.layer === 0) this.baseTimesMs.push(this.nowMs);
      if (tab.isRunning) node.pushVideo(frame);
      return this.source.node === node;
    });
    clock.every(camera.audioMs, 1, () => {
      if (tab.isRunning) node.pushAudio(camera.audio(tab.now()));
      return this.source.node === node;
    });
    for (const viewer of this.viewers) {
      const follow = (): void => viewer.tab.whenRunning(() => viewer.node.follow(claim));
      clock.after(this.random.between(100, 500), follow);
    }
  }

  /** Of ten viewers, four do not upload. The others have one, three or eight places. */
  typicalSetup(): ViewerSetup {
    const draw = this.random.next();
    return { uploadKbps: draw < 0.4 ? 0 : draw < 0.5 ? 750 : draw < 0.85 ? 2_200 : 5_700 };
  }

  /** Adds a viewer. By default its uplink is three to ten times its budget. */
  join(setup: ViewerSetup = this.typicalSetup()): Viewer {
    const { uploadKbps } = setup;
    const uplinkKbps = Math.max(1_000, uploadKbps * this.random.between(3, 10));
    const downlinkKbps = this.random.between(10_000, 100_000);
    const tab = new Tab(this.internet, { uplinkKbps, downlinkKbps, ...setup }, uploadKbps);
    const screen = new Screen(this.nowMs);
    const node = new ViewerNode(tab, {
      uploadKbps,
      onChange: () => {},
      onFrame: frame => {
        const { nowMs } = this;
        screen.show(frame, nowMs, nowMs + this.#offsetsMs[frame.epoch]! - frame.captureMs);
      },
    });
    const viewer = { tab, node, screen, uploadKbps, joinedAtMs: this.nowMs };
    this.viewers.add(viewer);
    this.#seen.set(viewer, { level: 'full', cycleCount: 0 });
    tab.start(node);
    node.follow(this.source.claim);
    return viewer;
  }

  /** Adds viewers at even intervals, while the time runs. */
  gather(count: number, durationMs: number, setup?: ViewerSetup): void {
    for (let i = 0; i < count; i++) {
      this.internet.clock.after((i * durationMs) / count, () => this.join(setup));
    }
    this.run(durationMs);
  }

  remove(viewer: Viewer, how: 'close' | 'crash'): void {
    if (how === 'close') viewer.node.close(false);
    viewer.tab.halt();
    this.viewers.delete(viewer);
    this.#seen.delete(viewer);
  }

  resetScreens(): void {
    for (const { screen } of this.viewers) screen.reset(this.nowMs);
  }

  /** The viewers that say they play, and have had a picture within the last half second. */
  playing(): Viewer[] {
    return [...this.viewers].filter(
      ({ node, screen }) => node.state === 'playing' && screen.frozenMs(this.nowMs) < 500,
    );
  }

  childrenOf({ tab }: { readonly tab: Tab }): Viewer[] {
    return [...this.viewers].filter(({ node }) => node.stats.parent === tab.peer);
  }

  get moves(): number {
    return [...this.viewers].reduce((sum, { node }) => sum + node.stats.moves, 0);
  }

  /** The highest upload of any tab over 5 s, as a share of what its budget allowed. */
  get uploadRatioMax(): number {
    return Math.max(...Array.from(this.internet.tabs.values(), ({ upload }) => upload.ratioMax));
  }

  get depth(): number {
    return Math.max(...[...this.viewers].map(({ node }) => node.stats.depth ?? 0));
  }

  /** The depth of a tree that has the same viewers, the strongest at the top. */
  get bestDepth(): number {
    const kbps = this.source.node.targetKbps;
    const places = [...this.viewers].map(({ uploadKbps }) => placesFor(uploadKbps, kbps));
    places.sort((a, b) => b - a);
    let depth = 0;
    for (let width = placesFor(SOURCE_UPLOAD_KBPS, kbps); places.length > 0; depth++) {
      if (width === 0) return Infinity;
      width = places.splice(0, width).reduce((sum, count) => sum + count, 0);
    }
    return depth;
  }

  #check(): boolean {
    const parents = new Map<string, string | null>();
    for (const [viewer, seen] of this.#seen) {
      const { parent, level } = viewer.node.stats;
      parents.set(viewer.tab.peer, parent);
      if (level !== seen.level) this.levelChanges++;
      seen.level = level;
    }
    // Two viewers can pick each other's subtrees at the same time, but must notice it at once.
    for (const [{ tab }, seen] of this.#seen) {
      seen.cycleCount = isOnCycle(tab.peer, parents) ? seen.cycleCount + 1 : 0;
      if (seen.cycleCount > 1) throw new Error(`${tab.peer} stays its own ancestor`);
    }
    return true;
  }
}

function isOnCycle(peer: string, parents: ReadonlyMap<string, string | null>): boolean {
  let ancestor = parents.get(peer);
  for (let hops = 0; ancestor && hops < 100; hops++) {
    if (ancestor === peer) return true;
    ancestor = parents.get(ancestor);
  }
  return false;
}
