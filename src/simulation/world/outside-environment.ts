import type { Environment } from '../../api/platform/environment.ts';
import { HAS_ENDED } from '../../api/platform/simulated-storage.ts';
import type { EventLoop } from './event-loop.ts';
import { never } from './page.ts';
import { TIMER_MS_MIN } from './peer-clocks.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';

type World = {
  readonly loop: EventLoop;
  readonly time: Timeline;
  readonly epochMs: number;
  readonly random: Random;
};

/** The environment of a page without a peer, whose clock is right. Its code stops for good when `ended` fires. */
export function outsideEnvironment(world: World, ended: AbortSignal): Environment {
  const { loop, time, epochMs, random } = world;
  const loadedMs = time.now();
  const after: Environment['after'] = (delayMs, callback) => {
    let isWanted = true;
    time.after(delayMs > 0 ? Math.max(delayMs, TIMER_MS_MIN) : 0, () => {
      if (!isWanted || ended.aborted) return;
      loop.wake();
      callback();
    });
    return () => void (isWanted = false);
  };
  return {
    now: () => time.now() - loadedMs,
    wallMs: () => Math.floor(epochMs + time.now()),
    after,
    timeout(delayMs) {
      const controller = new AbortController();
      after(delayMs, () => controller.abort(new DOMException('signal timed out', 'TimeoutError')));
      return controller.signal;
    },
    random: () => random.next(),
    randomBytes(bytes) {
      bytes.set(bytes.map(() => random.below(256)));
      return bytes;
    },
    reportError: error => loop.fail(error),
    ...{ [HAS_ENDED]: () => ended.aborted },
    async external(work) {
      await Promise.allSettled([loop.external(work)]);
      return ended.aborted ? never() : work;
    },
  };
}
