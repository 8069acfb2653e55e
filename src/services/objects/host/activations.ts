import { guarded } from '../../../kit/listeners.ts';
import type { ClassInfo } from '../classes.ts';
import { invalid } from '../errors.ts';
import { keyOf } from '../refs.ts';
import { KEYS, parseRow, PLACES, type Head } from '../rows.ts';
import type { Space } from '../space-types.ts';
import { readObject } from '../store/directory.ts';
import { Frame } from '../store/frame.ts';
import { isHost, reportUnexpected, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';

type Active = {
  readonly birth: string;
  readonly epoch: number;
  readonly info: ClassInfo;
  readonly controller: AbortController;
};

/** Runs `activate` for the standing objects of this host, once in each epoch. */
export class Activations {
  readonly #tab: Tab;
  readonly #space: Space;
  readonly #active = new Map<string, Active>();

  constructor(tab: Tab, space: Space) {
    this.#tab = tab;
    this.#space = space;
  }

  /** Starts or stops the activation, as this committed head demands. */
  update(ref: Ref, head: Head | null): void {
    const tab = this.#tab;
    const isDue = head?.status === 'live' && isHost(tab, head) && !tab.signal.aborted;
    const info = isDue ? tab.classes.runnable(ref.type, head.oldestVersion) : undefined;
    const active = this.#active.get(keyOf(ref));
    if (active && head && head.birth === active.birth && head.epoch < active.epoch) return;
    if (active?.info === info && active?.epoch === head?.epoch) return;
    if (active) this.#stop(ref, active);
    if (!info?.isStanding || !head) return;
    const next = { birth: head.birth, epoch: head.epoch, info, controller: new AbortController() };
    this.#active.set(keyOf(ref), next);
    void this.#run(ref, next);
  }

  stopAll(): void {
    const all = [...this.#active.values()];
    this.#active.clear();
    for (const { controller } of all) controller.abort();
  }

  #stop(ref: Ref, active: Active): void {
    if (this.#active.get(keyOf(ref)) === active) this.#active.delete(keyOf(ref));
    active.controller.abort();
  }

  /** After a failure, the keeper's next wake starts it again. */
  async #run(ref: Ref, active: Active): Promise<void> {
    const tab = this.#tab;
    const { epoch, info } = active;
    const { signal } = active.controller;
    let isStarted = false;
    try {
      this.#follow(ref, active);
      await tab.time.ready();
      const { head, state } = await readObject(tab, ref, { signal });
      if (head?.epoch !== epoch || head.status !== 'live') return this.#stop(ref, active);
      const subject = { info, ref, head, state: info.stateFrom(state), isReadOnly: true };
      const frame = new Frame(tab, subject, { tx: outside, in: outside, onPost: outside });
      if (signal.aborted) return;
      isStarted = true;
      await frame.apply('activate', [{ signal, epoch, space: this.#space }]);
    } catch (error) {
      if (signal.aborted) return; // Work that is cancelled commonly rejects.
      this.#stop(ref, active);
      if (isStarted) tab.reportError(error);
      else reportUnexpected(tab, error);
    }
  }

  /** Stops the activation when the head names another host. */
  #follow(ref: Ref, active: Active): void {
    const key = KEYS.head(active.birth);
    this.#tab.ring.partition(PLACES.object(ref)).observe(
      { from: key, to: `${key} ` },
      guarded(this.#tab, changes => {
        for (const { value } of changes) {
          const head = parseRow('head', value);
          if (!head || head.status === 'deleted' || head.epoch > active.epoch) {
            this.#stop(ref, active);
          }
        }
      }),
      { signal: active.controller.signal },
    );
  }
}

function outside(): never {
  throw invalid('activate is not part of a transaction; call methods through its space instead');
}
