import { Camera } from '../../../../bench/streams/simulated/camera.ts';
import { Screen } from '../../../../bench/streams/simulated/screen.ts';
import type { Tabring } from '../../../../src/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import type {
  SourceOptions,
  StreamViewer,
} from '../../../../src/services/streams/tree/contract.ts';
import {
  openSource,
  type StreamSource,
} from '../../../../src/services/streams/tree/open-source.ts';
import { openViewer } from '../../../../src/services/streams/tree/open-viewer.ts';

export const NAME = 'talk';

export interface Watcher {
  readonly ring: Tabring;
  readonly viewer: StreamViewer;
  readonly screen: Screen;
  /** Each state that the viewer has announced. */
  readonly states: string[];
}

/** Publishes, and pushes the frames of a camera for as long as the tab runs. */
export async function broadcast(ring: Tabring, options?: SourceOptions): Promise<StreamSource> {
  const source = await openSource(ring, NAME, options);
  const { environment } = ring;
  const camera = new Camera(() => environment.random());
  const repeat = (periodMs: number, push: (nowMs: number) => void): void => {
    push(environment.now());
    ring.after(periodMs, () => repeat(periodMs, push));
  };
  repeat(camera.frameMs, nowMs => source.pushVideo(camera.video(source.targetKbps, nowMs)));
  repeat(camera.audioMs, nowMs => source.pushAudio(camera.audio(nowMs)));
  return source;
}

/** Watches on a screen that fails the simulation if a frame is out of order. */
export function watchOn(simulation: Simulation, ring: Tabring, uploadKbps = 2_200): Watcher {
  const screen = new Screen(simulation.nowMs);
  const states: string[] = [];
  const viewer = openViewer(ring, NAME, {
    uploadKbps,
    onChange: () => states.push(viewer.state),
    onFrame: frame => screen.show(frame, simulation.nowMs, viewer.sourceNow()! - frame.captureMs),
  });
  return { ring, viewer, screen, states };
}
