import { unlessAborted } from '../../runtime/wait.ts';
import type { Environment } from '../platform/environment.ts';
import { hasWrites, writesEnded, type OpenWrites } from './open-writes.ts';

/** How long begun writes go first. A hand-over freezes their slots, and the page may stop before it is complete. */
const WRITES_MS = 250;

/** A hidden page reads its clock this often. After a longer gap, the other peers have given it up. */
const TICK_MS = 1_000;
const STOPPED_MS = 3_000;

export interface PhoneScreenPorts {
  readonly environment: Environment;
  readonly writes: OpenWrites;
  /** Makes the tab hand its duties over, or take part in them again. */
  setHidden(isHidden: boolean): void;
  /** `wasStopped`: the page has stood still until now, so its links lead nowhere. */
  onShown(wasStopped: boolean): void;
}

/** Follows the screen of a phone, which may stop a hidden page without a further event. */
export class PhoneScreen {
  /** Whether the tab hands its duties over. Null unless it is known to be on a phone. */
  isHidden: boolean | null = null;
  readonly #ports: PhoneScreenPorts;
  /** Set while the page is hidden. Ends that time, and returns whether the page has just stood still. */
  #end: (() => boolean) | null = null;

  constructor(ports: PhoneScreenPorts) {
    this.#ports = ports;
  }

  onVisibility(isHidden: boolean): void {
    if (isHidden) return void (this.#end ??= this.#hide());
    const wasStopped = this.stop();
    this.#set(false);
    if (wasStopped !== undefined) this.#ports.onShown(wasStopped);
  }

  stop(): boolean | undefined {
    const end = this.#end;
    this.#end = null;
    return end?.();
  }

  #hide(): () => boolean {
    const { environment, writes } = this.#ports;
    let tickedMs = environment.wallMs();
    let wokenMs = -Infinity;
    let cancel = (): void => {};
    // A page that wakes up may run its timers before it gets the event, or after.
    const tick = (): void => {
      const nowMs = environment.wallMs();
      if (nowMs - tickedMs > STOPPED_MS) wokenMs = nowMs;
      tickedMs = nowMs;
      cancel();
      cancel = environment.after(TICK_MS, tick);
    };
    const end = (): boolean => {
      tick();
      cancel();
      return tickedMs - wokenMs < TICK_MS;
    };
    tick();
    const handOver = (): void => {
      if (this.#end === end) this.#set(true);
    };
    if (hasWrites(writes)) {
      unlessAborted(writesEnded(writes), environment.timeout(WRITES_MS)).then(handOver, handOver);
    } else this.#set(true);
    return end;
  }

  #set(isHidden: boolean): void {
    this.isHidden = isHidden;
    this.#ports.setHidden(isHidden);
  }
}
