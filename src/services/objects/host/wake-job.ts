import type { PeerId } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { fromErrorData, ObjectsError, toErrorData, type ErrorData } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { keyOf } from '../refs.ts';
import {
  isWaiting,
  KEYS,
  parseRow,
  PLACES,
  senderOf,
  type Head,
  type Post,
  type Reply,
} from '../rows.ts';
import { Assembly } from '../store/components.ts';
import { bury } from '../store/dead-letters.ts';
import { bindIn } from '../store/variables.ts';
import { leaseEndMs, writeSegment } from '../store/write-object.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import { Job, type Visit } from './turn.ts';

/** After so many failovers without finishing its posts, an object announces each post before it runs. */
const CRASHES_MAX = 2;
/** A post that so many hosts have announced becomes a dead letter. */
const ATTEMPTS_MAX = 3;
/** An alarm that throws runs again after 1, 2, 4, … 32 s, and then becomes a dead letter. */
const ALARM_RETRIES_MAX = 6;
const ALARM_RETRY_MS = 1_000;
const LEASE_CHECK_MS_MIN = 100;
const LEASE_CHECK_MS_MAX = 3_600_000;

type Stop = 'later' | 'frozen' | 'newer';

/**
 * The segments of each sender up to the given one, in order. The keeper may have missed some, so
 * they are read. No sender writes into such a range again, so the read does not conflict.
 */
export async function listSegments(tab: Tab, ref: Ref, upTo: readonly string[]): Promise<string[]> {
  const due = tab.ring.partition(PLACES.due(ref.type));
  const start = KEYS.notice(ref.name, '').length;
  const lists = upTo.map(async last => {
    const from = KEYS.notice(ref.name, `${senderOf(last)}\t`);
    const to = `${KEYS.notice(ref.name, last)} `;
    const { entries } = await due.range({ from, to, limit: 1_000, timeoutMs: LIMITS.methodMs });
    return entries.map(([key]) => key.slice(start));
  });
  return (await Promise.all(lists)).flat();
}

/** Whether the time in the object's row of the `due` partition has come. */
export function isTimerDue({ timer }: Head, nowMs: number): boolean {
  return (timer?.atMs ?? Infinity) <= nowMs;
}

/** Runs an object's alarm and posts, and ends its lease. The commit that runs a post deletes it. */
export class WakeJob extends Job {
  #segments: readonly string[];
  #hasRun = false;
  #hasRung = false;
  /** Reading ahead is wasted on posts that each take a turn. */
  #isOneByOne = false;

  constructor(segments: readonly string[], from: PeerId, deadlineMs: number) {
    super(from, deadlineMs, 0);
    this.#segments = segments;
  }

  prefetch({ turn, workspace, ref }: Visit): Promise<unknown> {
    const rows = workspace.tx.partition(PLACES.object(ref));
    const ids = this.#isOneByOne ? [] : this.#segments.filter(() => turn.mayPrefetch());
    return Promise.all(ids.map(id => rows.get(KEYS.inbox(id))));
  }

  async step(visit: Visit): Promise<void> {
    if (isWaiting(visit.head)) return visit.refuse(this, 'frozen');
    const finished = new Set<string>();
    const stops = [await this.#ring(visit)];
    const blocked = new Set<string>();
    for (const id of this.#segments) {
      if (stops.includes('later')) break;
      if (blocked.has(senderOf(id))) continue;
      const stop = await this.#runSegment(visit, id);
      stops.push(stop);
      if (stop) blocked.add(senderOf(id));
      else finished.add(id);
    }
    const hasRun = this.#hasRun || visit.turn.items.some(({ job }) => job === this);
    visit.turn.effects.push(() => {
      this.#segments = this.#segments.filter(id => !finished.has(id));
      this.#hasRun = hasRun;
      this.#isOneByOne = visit.needsTransaction;
    });
    if (stops.includes('later')) return;
    if (hasRun) visit.workspace.change(visit.ref, { head: { crashes: 0, attempt: null } });
    const stop = stops.find(one => one !== null);
    if (!stop && !(await this.#renewTimer(visit))) return;
    if (stop === 'frozen' || stop === 'newer') visit.refuse(this, stop);
    else visit.answer(this, { kind: 'done' });
  }

  /** Runs the alarm if it is due. At most once in a job, as it may set itself again at once. */
  async #ring(visit: Visit): Promise<Stop | null> {
    const { workspace, ref } = visit;
    const { alarmMs, birth } = visit.head;
    if (this.#hasRung || alarmMs === null || alarmMs > workspace.tab.time.now()) return null;
    const key = `alarm ${alarmMs}`;
    const invocation = { ref: { ...ref, birth }, method: 'alarm', args: [], alarm: 'due' } as const;
    const verdict = this.#announce(visit, key);
    const reply = verdict ?? (await visit.run(this, key, invocation));
    if (typeof reply === 'string') return reply;
    // An alarm that ends its hosts has had its retries.
    if (reply.error) onAlarmFailed(visit, reply.error, verdict === null);
    workspace.change(ref, { head: { timer: null } });
    visit.turn.effects.push(() => (this.#hasRung = true));
    return null;
  }

  /** Ends the lease, or corrects a timer that was early. Returns false if the turn has no room. */
  async #renewTimer(visit: Visit): Promise<boolean> {
    const { workspace, ref, head } = visit;
    const { time } = workspace.tab;
    const nowMs = time.now();
    if (head.leaseMs !== null && leaseEndMs(head) <= nowMs) {
      const leftMs = head.touchedMs - time.cutoff(head.leaseMs);
      if (leftMs > 0) {
        const waitMs = Math.min(leftMs, head.leaseMs / 4, LEASE_CHECK_MS_MAX);
        const leaseCheckMs = nowMs + Math.max(waitMs, LEASE_CHECK_MS_MIN);
        workspace.change(ref, { head: { leaseCheckMs, timer: null } });
        return true;
      }
      if (!visit.admit(this, 'lease')) return false;
      await new Assembly(workspace).destroy(ref);
    } else if (isTimerDue(head, nowMs)) {
      workspace.change(ref, { head: { timer: null } });
    }
    return true;
  }

  async #runSegment(visit: Visit, id: string): Promise<Stop | null> {
    const { turn, workspace, ref } = visit;
    if (!turn.hasRoom) return 'later';
    const posts =
      parseRow('posts', await workspace.tx.partition(PLACES.object(ref)).get(KEYS.inbox(id))) ?? [];
    const { version } = workspace.tab.classes.get(ref.type);
    let count: number = 0;
    let stop: Stop | null = null;
    for (const post of posts) {
      const key = `${id} ${posts.length - count}`;
      const reply = post.version > version ? 'newer' : await this.#deliver(visit, key, post);
      if (typeof reply === 'string') {
        stop = reply;
        break;
      }
      count += 1;
    }
    const rest = posts.slice(count);
    if (count > 0) writeSegment(workspace.tx, ref, id, rest);
    turn.count(2, count > 0 ? sizeOf(rest) : 0);
    return stop;
  }

  /** Runs a post. One that fails becomes a dead letter in the same commit. */
  async #deliver(visit: Visit, key: string, post: Post): Promise<Reply | 'later' | 'frozen'> {
    const { turn, workspace, ref } = visit;
    const { method, args, birth, bind } = post;
    const target = birth === null ? ref : { ...ref, birth };
    const alarm = method === 'alarm' ? 'deadLetter' : undefined;
    const invocation = { ref: target, method, args, alarm } as const;
    const reply = this.#announce(visit, key) ?? (await visit.run(this, key, invocation));
    if (typeof reply === 'string') return reply;
    if (reply.error) {
      bury(workspace.tab, workspace.tx, { ref, post, error: reply.error });
      turn.count(1, sizeOf(post));
      const { error } = reply;
      // A variable that gets the error tells the application.
      if (bind === null) turn.effects.push(() => workspace.tab.reportError(fromErrorData(error)));
    }
    if (bind !== null) {
      const error = await bindIn(workspace.tx, bind, reply);
      if (error) turn.effects.push(() => workspace.tab.reportError(error));
      turn.count(1, 0);
    }
    return reply;
  }

  /** Null if the post may run now. Otherwise this turn only records the attempt, or gives up. */
  #announce(visit: Visit, key: string): Reply | 'later' | null {
    const { crashes, attempt, epoch } = visit.head;
    if (crashes < CRASHES_MAX || (attempt?.key === key && attempt.epoch === epoch)) return null;
    const count = attempt?.key === key ? attempt.count : 0;
    if (!visit.admit(this, key)) return 'later';
    if (count >= ATTEMPTS_MAX) {
      const text = `${count} hosts of ${keyOf(visit.ref)} were lost while they ran this`;
      return { error: toErrorData(new ObjectsError('host-lost', text)) };
    }
    visit.workspace.change(visit.ref, { head: { attempt: { key, count: count + 1, epoch } } });
    return 'later';
  }
}

/** Plans the next try of an alarm, or makes it a dead letter. Reports the error once that has committed. */
function onAlarmFailed(visit: Visit, error: ErrorData, mayRetry: boolean): void {
  const { turn, workspace, ref } = visit;
  const { alarmMs, alarmRetry, birth } = visit.head;
  const before = alarmRetry?.atMs === alarmMs ? alarmRetry.failures : 0;
  turn.effects.push(() => workspace.tab.reportError(fromErrorData(error)));
  if (mayRetry && before < ALARM_RETRIES_MAX) {
    const atMs = workspace.tab.time.now() + ALARM_RETRY_MS * 2 ** before;
    workspace.change(ref, { head: { alarmMs: atMs, alarmRetry: { atMs, failures: before + 1 } } });
    return;
  }
  const post = { method: 'alarm', args: [], birth, version: 0, bind: null };
  bury(workspace.tab, workspace.tx, { ref, post, error });
  turn.count(1, sizeOf(post));
  workspace.change(ref, { head: { alarmMs: null } });
}
