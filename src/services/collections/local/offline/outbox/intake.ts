import type { Environment } from '../../../../../index.ts';
import { randomHex } from '../../../../../kit/bytes.ts';
import { codeOf } from '../../../../../kit/errors.ts';
import { SerialQueue } from '../../../../../kit/serial-queue.ts';
import { withTimeout, type WaitOptions } from '../../../../../kit/waiting.ts';
import { beginWrite } from '../../../../../kit/writes.ts';
import { CollectionError } from '../../../model/errors.ts';
import { historians } from '../../../support/row-changes.ts';
import { unlessAborted } from '../../../support/waiting.ts';
import type { Remote } from '../../remote.ts';
import type { CallMoment } from './call-moments.ts';
import { retriesOf, toRetry } from './dependencies.ts';
import type { Device } from '../disk/device.ts';
import type { DraftRun } from '../copy/draft.ts';
import { leftError, OutboxError } from '../disk/errors.ts';
import { errorOf } from '../disk/failures.ts';
import type { Checked, Mirror, Place } from './mirror.ts';
import { unpack } from '../disk/packed.ts';
import { measure } from '../disk/plain-data.ts';
import { idOf, type Action, type Intent, type Meta } from '../disk/records.ts';
import { isConflict } from './joined-edits.ts';

const PENDING_COUNT_MAX = 10_000;
const PENDING_BYTES_MAX = 32_000_000;

/** These errors of a write on local rows may come from an outdated copy. */
const DOUBTFUL_CODES = new Set<unknown>([
  'changed',
  'duplicate',
  'incomplete',
  'not-found',
  'overlap',
]);

export interface Ticket {
  /** The id of the action, before it is sent. */
  readonly id: Promise<string>;
  /** Resolves to the action's first run on local rows. */
  readonly saved: Promise<DraftRun>;
  /** Resolves to the result of a named action. */
  readonly committed: Promise<unknown>;
}

export interface IntakePorts {
  readonly mirror: Mirror;
  readonly environment: Environment;
  /** Brings the local copies up to date, if that is possible within seconds. */
  refresh(): Promise<void>;
  /** The result of a write to disk: its error, or null. */
  onSaved(error: unknown): void;
  readonly device: Pick<Device, 'isDurable'>;
  /** The ring or the client. */
  readonly owner: object;
  /** See `Remote`. */
  readonly waitingRoom: Remote['waitingRoom'];
}

interface Terms {
  /** Whether an action that fails on the local rows is refused instead of saved. */
  readonly mustSucceed: boolean;
  readonly signal?: AbortSignal;
}

interface Group {
  readonly actions: Action[];
  /** Those that enter the outbox at once. */
  placedCount: number;
  readonly saved: Promise<Meta>;
}

interface Waiter {
  readonly place: Place;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

/** Takes this tab's actions in call order: shows them, saves them in groups, and reports their outcomes. */
export class Intake {
  readonly #ports: IntakePorts;
  readonly #writer: string;
  readonly #turns = new SerialQueue();
  readonly #waiters = new Map<string, Waiter>();
  /** Those of the actions that wait for a file, and get their position later. */
  readonly #unplaced = new Map<string, Waiter>();
  /** The actions that the next write to disk saves. */
  #group: Group | null = null;
  #lastSave: Promise<unknown> = Promise.resolve();
  #count = 0;
  #waitingCount = 0;
  /** The bytes of the pending actions; null after a change on disk. */
  #byteCount: number | null = null;
  #end: CollectionError | null = null;

  constructor(ports: IntakePorts) {
    this.#ports = ports;
    this.#writer = randomHex(ports.environment, 8);
  }

  /** Whether this tab has called an action. */
  get isUsed(): boolean {
    return this.#count + this.#waitingCount > 0;
  }

  /** Saves an action, or refuses it if it fails on the local rows. */
  write(
    prepare: () => Intent | Promise<Intent & Checked>,
    options: WaitOptions,
    onShown: (id: string, committed: Ticket['committed']) => void = () => {},
  ): Promise<DraftRun> {
    return withTimeout(this.#ports.environment, options, CollectionError, signal => {
      const intent = unlessAborted(Promise.resolve(prepare()), signal);
      const { id, saved, committed } = this.add(intent, { mustSucceed: true, signal });
      id.then(given => onShown(given, committed)).catch(() => {}); // `saved` reports it.
      return saved;
    });
  }

  add(intent: Intent | Promise<Intent>, terms: Terms): Ticket {
    this.#waitingCount += 1;
    Promise.resolve(intent).catch(() => {}); // Reported in its turn.
    const admitted = this.#turns.take(async () => {
      try {
        return await this.#admit(await intent, terms);
      } finally {
        this.#waitingCount -= 1;
        // One drawing for all calls of a task.
        if (this.#waitingCount === 0) void this.#ports.mirror.publish();
      }
    });
    const saved = admitted.then(async ({ run, saving }) => saving.then(() => run));
    const committed = admitted.then(async ({ action, saving }) =>
      this.#outcome(action, await saving),
    );
    committed.catch(() => {}); // `saved` or the list of rejected actions reports it.
    // Without a disk, the outbox ends with the page.
    const end = beginWrite(this.#ports.owner);
    saved.then(this.#ports.device.isDurable ? end : () => committed.then(end, end), end);
    const id = admitted.then(({ action }) => idOf(action));
    id.catch(() => {}); // As above.
    return { id, saved, committed };
  }

  /** Moves a rejected action and its rejected dependents to the end of the outbox. */
  retry(id: string, moment: CallMoment, signal: AbortSignal): Promise<void> {
    const { mirror, environment } = this.#ports;
    // In a turn, because this writer's actions must be saved in the order of their numbers.
    return this.#turns.take(async () => {
      if (this.#end) throw this.#end;
      signal.throwIfAborted();
      const conflict = mirror.rejected.find(one => isConflict(one) && idOf(one.action) === id);
      const expected = conflict && (await mirror.expectedAt(moment, conflict.action));
      await mirror.requeue((rejections, { last }) => {
        const actions = toRetry(id, rejections, last, expected);
        this.#checkRoom(bytesOf(actions), actions.length);
        if (!actions.some(({ files }) => files)) {
          return retriesOf(actions, () => this.#newIdentity());
        }
        // They wait for their files again, each with a writer of its own.
        const own = () => ({ ...this.#newIdentity(), writer: randomHex(environment, 8) });
        return retriesOf(actions, own).map(retry => {
          const { refusal: _, ...action } = retry.action;
          return { ...retry, action: { files: [], ...action } };
        });
      });
      await mirror.catchUp().catch(() => {}); // The actions are saved; the next synchronisation reports it.
    });
  }

  /** Resolves when all earlier calls are shown or refused. */
  admitted(): Promise<void> {
    return this.#turns.take(() => {});
  }

  /** Resolves when all earlier calls are saved or refused. */
  async saved(): Promise<void> {
    await this.admitted();
    await this.#lastSave;
  }

  /** Called when the mirror has changed. */
  onChange(): void {
    this.#byteCount = null;
    for (const [id, waiter] of this.#waiters) {
      if (!this.#report(id, waiter)) break;
      this.#waiters.delete(id);
    }
    if (this.#unplaced.size > 0) this.#reportUnplaced();
  }

  stop(): void {
    this.#end = leftError();
    for (const { reject } of [...this.#waiters.values(), ...this.#unplaced.values()]) {
      reject(this.#end);
    }
    this.#waiters.clear();
    this.#unplaced.clear();
  }

  async #admit(intent: Intent, { mustSucceed, signal }: Terms) {
    const { mirror, refresh } = this.#ports;
    if (this.#end) throw this.#end;
    // An update is saved as `{ id, changes }`, and its changes may be as deep as a row.
    const wrapperCount = intent.kind === 'row' && intent.name === 'update' ? 1 : 0;
    const byteCount =
      measure(intent.args, wrapperCount) + ('input' in intent ? measure(intent.input) : 0);
    if (!mirror.meta) await mirror.catchUp();
    const finish = (await this.#ports.waitingRoom(mirror.waiting.length > 0))?.admit;
    signal?.throwIfAborted();
    this.#checkRoom(byteCount, 1);
    const called: Action & Checked = {
      ...intent,
      args: structuredClone(intent.args),
      ...this.#newIdentity(),
      byteCount,
    };
    const isAllowed = ({ failure }: DraftRun): boolean => !(mustSucceed && failure);
    let { run, action } = await mirror.add(
      called,
      first => isAllowed(first) && !first.isOutdated,
      finish,
    );
    if (!action && (isAllowed(run) || DOUBTFUL_CODES.has(codeOf(run.failure?.error)))) {
      run.suspectRows();
      await unlessAborted(refresh(), signal);
      ({ run, action } = await mirror.add(called, isAllowed, finish));
    }
    if (!action) throw run.failure?.error;
    if (this.#byteCount !== null) this.#byteCount += byteCount;
    return { action, run, saving: this.#save(action) };
  }

  #newIdentity(): Pick<Action, 'writer' | 'number' | 'atMs' | 'by'> {
    const { environment, owner } = this.#ports;
    const by = historians.get(owner)?.sign();
    this.#count += 1;
    return {
      writer: this.#writer,
      number: this.#count,
      atMs: environment.wallMs(),
      ...(by && { by }),
    };
  }

  #checkRoom(byteCount: number, count: number): void {
    const { actions, waiting, fresh } = this.#ports.mirror;
    this.#byteCount ??= bytesOf([...actions, ...waiting, ...fresh.keys()]);
    const isFull = actions.length + waiting.length + fresh.size + count > PENDING_COUNT_MAX;
    if (!isFull && this.#byteCount + byteCount <= PENDING_BYTES_MAX) return;
    throw new OutboxError('busy', 'the outbox is full: it holds at most 10,000 actions and 32 MB');
  }

  async #save(action: Action): Promise<Place> {
    const group = (this.#group ??= this.#openGroup());
    group.actions.push(action);
    const count = action.files ? 0 : ++group.placedCount;
    const { browser, last } = await group.saved;
    return { browser, position: last - group.placedCount + count };
  }

  #openGroup(): Group {
    const { mirror, onSaved } = this.#ports;
    const actions: Action[] = [];
    const take = (): readonly Action[] => {
      this.#group = null;
      return actions;
    };
    const saved = mirror.save(take);
    this.#lastSave = saved.then(() => onSaved(null), onSaved);
    return { actions, placedCount: 0, saved };
  }

  /** Another tab may have moved and settled such an action, so this tab need never see its position. */
  #reportUnplaced(): void {
    const { actions, waiting, fresh, rejected } = this.#ports.mirror;
    const pending = new Set([...actions, ...waiting, ...fresh.keys()].map(idOf));
    for (const [id, waiter] of this.#unplaced) {
      if (pending.has(id)) continue;
      const position = rejected.findLast(({ action }) => idOf(action) === id)?.action.position ?? 0;
      this.#report(id, { ...waiter, place: { ...waiter.place, position } });
      this.#unplaced.delete(id);
    }
  }

  #outcome(action: Action, place: Place): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const waiter = { place, resolve, reject };
      if (this.#end) reject(this.#end);
      else if (action.files) {
        this.#unplaced.set(idOf(action), waiter);
        this.#reportUnplaced();
      } else if (!this.#report(idOf(action), waiter)) this.#waiters.set(idOf(action), waiter);
    });
  }

  /** Returns false while the action is pending. */
  #report(id: string, { place, resolve, reject }: Waiter): boolean {
    const { meta, rejected, results } = this.#ports.mirror;
    if (meta?.browser !== place.browser) {
      reject(
        new OutboxError('outcome-unknown', 'the outbox was deleted while the action was pending'),
      );
      return true;
    }
    if (place.position > meta.settled) return false;
    const rejection = rejected.findLast(({ action }) => action.position === place.position);
    if (rejection) reject(errorOf(rejection.failure));
    else if (!meta.dismissed.includes(id)) resolve(unpack(results.get(id)));
    else {
      reject(
        new OutboxError(
          'cancelled',
          'the action was rejected, and another tab has dismissed or retried it',
        ),
      );
    }
    results.delete(id);
    return true;
  }
}

function bytesOf(actions: readonly Action[]): number {
  return actions.reduce((sum, { byteCount }) => sum + byteCount, 0);
}
