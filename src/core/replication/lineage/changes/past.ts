import { digestOf } from '../../content/partition-key.ts';
import {
  digestOfState,
  isCopyBy,
  isSameState,
  NO_PAST,
  type Past,
  type State,
  type Step,
  type Trail,
} from './steps.ts';

/*
 * An ordinary lineage delivers a change as the difference from its marks. The receiver's value can differ from that mark
 * although nobody has changed it there: both sides have taken in the same step since, or a collection has upgraded the
 * row. The past of a trail has the digests that show this, so that the change is applied and not listed.
 */

/** A past keeps this many results, and this many rewrites. Without an older one, a change is listed. */
const ENTRY_COUNT_MAX = 8;

type Result = Past['results'][number];

/** Notes that the ordinary lineage `self` has taken in a step. Its `before` and `after` are those of `self`. */
export function noteResult(trail: Trail, self: string, step: Step): void {
  const { id, stamp, before, after, own } = step;
  const isOwn = isSameState(own, after);
  if (!isOwn && isSameState(before, after)) return;
  // The sender's value has replaced all that the sender has had.
  const { results, rewrites } = (isOwn && step.past) || NO_PAST;
  const result: Result = [self, isOwn ? id : '', stamp, digestOfState(after), before === null];
  trail.past = {
    results: latest([...trail.past.results, ...results, result]),
    rewrites: latest([...rewrites, ...trail.past.rewrites]),
  };
}

/** Notes that these are two forms of one row. */
export function noteRewrite(trail: Trail, before: Uint8Array, after: Uint8Array): void {
  const rewrite: [string, string] = [digestOf(before), digestOf(after)];
  trail.past = { ...trail.past, rewrites: latest([...trail.past.rewrites, rewrite]) };
}

/** Whether the receiver still has the result of a step that the sender has taken in too. */
export function hasHad(
  sender: Past,
  { results }: Past,
  forms: ReadonlySet<string | null>,
): boolean {
  // An earlier result may have the same value. Going back to it was a change, which the sender may lack.
  const kept = results.slice(results.findLastIndex(result => !forms.has(result[3])) + 1);
  const news = sender.results.filter(one => !results.some(own => own.join() === one.join()));
  return kept.some(([holder, id, stamp, digest]) => {
    // A continuation of the holder has brought the result to the sender, within the holder's copy.
    if (news.some(one => isCopyBy(holder, one[1]) && one[3] === digest)) return true;
    if (id === '') return false;
    const [own = [], sent = []] = [results, sender.results].map(all =>
      all.filter(result => result[1] === id),
    );
    // A result that both know is older than the marks. The receiver may have gone back to that value since.
    if (sent.some(([one]) => own.some(([other]) => other === one))) return false;
    return sent.some(result => result[2] > stamp || result[3] === digest);
  });
}

/**
 * Whether the receiver `self` has results, and all of them are from before it parted from the lineage of this copy. An old
 * copy lacks the later results of that lineage, and must not undo a deletion among them.
 */
export function isInherited({ results }: Past, copy: Step, self: string): boolean {
  const shared = new Set(copy.past?.results.map(result => result.join()));
  const isOld = (one: Result): boolean =>
    one[0] !== self && (shared.has(one.join()) || (isCopyBy(one[0], copy.id) && one[3] !== null));
  return results.length > 0 && results.every(isOld);
}

/** The digests of a value and of its earlier forms. */
export function formsOf(value: State, { rewrites }: Past): Set<string | null> {
  const forms = new Set([digestOfState(value)]);
  for (const form of forms) {
    for (const [before, after] of rewrites) if (after === form) forms.add(before);
  }
  return forms;
}

function latest<Entry extends Result | Past['rewrites'][number]>(entries: Entry[]): Entry[] {
  const distinct = new Map(entries.toReversed().map(entry => [entry.join(' '), entry]));
  return [...distinct.values()].slice(0, ENTRY_COUNT_MAX).toReversed();
}
