import type { Environment } from '../../../../../index.ts';
import type { Disk } from '../disk/disk.ts';
import { errorOf } from '../disk/failures.ts';
import { idOf, type Action, type Rejection } from '../disk/records.ts';
import type { Mirror } from './mirror.ts';

/** A page has this long to begin observing its outbox, or to deal with a rejection. So has the tab of the edit's author. */
const GRACE_MS = 2_000;

export interface ReportPorts {
  readonly environment: Environment;
  readonly disk: Pick<Disk, 'markTold'>;
  readonly mirror: Pick<Mirror, 'rejected' | 'isOwn'>;
  /** Whether the application observes the outbox in this tab. */
  isObserved(): boolean;
  /** It is `environment` itself unless the application has passed an `onError` for this action. */
  reporterOf(action: Action): Environment;
}

/**
 * Reports the rejections of which the application would not hear otherwise. Their calls have resolved long ago, so the
 * user believes that the edits are saved.
 *
 * 1. A rejection is not reported if this tab observes the outbox, if its caller waits for the commit, or if it was cancelled.
 * 2. The tab that has made the edit calls the application's `onError` at once.
 * 3. Any other tab or visit reports it after `GRACE_MS`, if it is still listed. So does a tab without `onError`, for which the
 *    report is an uncaught error: it may be about to look at the list, as after `flush`, and to dismiss or retry the edit.
 * 4. The disk notes that a tab has decided, so a browser reports each rejection once. If that write fails, or the page ends
 *    before it, the rejection is reported again rather than never.
 */
export class RejectionReports {
  readonly #ports: ReportPorts;
  /** The ids of the pending or listed actions whose callers wait for the outcome. */
  readonly #handled = new Set<string>();
  /** The ids of the listed rejections that this tab has dealt with. */
  #known = new Set<string>();
  #rejected: readonly Rejection[] = [];
  readonly #timers = new Set<() => void>();
  #isStopped = false;

  constructor(ports: ReportPorts) {
    this.#ports = ports;
  }

  /** Notes that a caller gets the outcome of an action, until it is rejected or the returned function is called. */
  handle(id: string): () => void {
    this.#handled.add(id);
    return () => void this.#handled.delete(id);
  }

  /** Called when the mirror has changed, before callers get the outcomes. */
  onChange(): void {
    const { mirror, environment } = this.#ports;
    if (this.#isStopped || mirror.rejected === this.#rejected) return;
    this.#rejected = mirror.rejected;

    const news = mirror.rejected.filter(one => !one.isTold && !this.#known.has(idOf(one.action)));
    this.#known = new Set(mirror.rejected.map(({ action }) => idOf(action)));

    const isDue = (rejection: Rejection): boolean =>
      this.#isHeard(rejection) ||
      (mirror.isOwn(rejection.action) && this.#ports.reporterOf(rejection.action) !== environment);
    const due = news.filter(isDue);
    const others = news.filter(rejection => !isDue(rejection));

    for (const rejection of due) this.#report(rejection);
    void this.#markTold(due);
    if (others.length === 0) return;

    const cancel = environment.after(GRACE_MS, () => {
      this.#timers.delete(cancel);
      void this.#markTold(others).then(untold => untold.forEach(one => this.#report(one)));
    });
    this.#timers.add(cancel);
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
  }

  #isHeard({ action, failure }: Rejection): boolean {
    const isCancelled = failure.name === 'OutboxError' && failure.code === 'cancelled';
    return isCancelled || this.#handled.has(idOf(action)) || this.#ports.isObserved();
  }

  #report(rejection: Rejection): void {
    const { action, failure } = rejection;
    if (!this.#isHeard(rejection)) this.#ports.reporterOf(action).reportError(errorOf(failure));
    this.#handled.delete(idOf(action));
  }

  /** Returns those of which no other tab has heard. A round reports a failing disk. */
  async #markTold(rejections: readonly Rejection[]): Promise<readonly Rejection[]> {
    if (rejections.length === 0) return [];
    return this.#ports.disk.markTold(rejections).catch(() => rejections);
  }
}
