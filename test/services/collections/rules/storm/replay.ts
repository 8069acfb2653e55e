/* A model of a collection, and a checker that replays committed transactions on it. It shares no code with queries. */

export type Item = {
  readonly id: string;
  readonly room: string;
  readonly at: number;
  /** Different in each write. */
  readonly tag: number;
  readonly shelf: string;
};

export interface Question {
  readonly field: 'room' | 'shelf';
  readonly value: string;
  /** The range of `at`. */
  readonly from: number;
  readonly to: number;
  readonly reverse: boolean;
  /** `pages` reads two pages of `PAGE_SIZE` rows. */
  readonly call: 'first' | 'pages' | 'all' | 'count';
}

export const PAGE_SIZE = 2;

export type Step =
  | { readonly question: Question; readonly answer: string }
  | { readonly id: string; readonly item: Item | null };

/** A committed transaction. It took effect at some moment between the end of its function and its confirmation. */
export interface Commit {
  readonly steps: readonly Step[];
  readonly startMs: number;
  readonly endMs: number;
}

type State = ReadonlyMap<string, Item>;

/** States that the search may visit. A correct history needs few more than it has commits. */
const VISITS_MAX = 20_000;

export function inWords(items: readonly Pick<Item, 'id' | 'tag'>[], hasMore = false): string {
  return items.map(({ id, tag }) => `${id}/${tag}`).join() + (hasMore ? '…' : '');
}

function answerOf(state: State, { field, value, from, to, reverse, call }: Question): string {
  const items = [...state.values()]
    .filter(item => item[field] === value && item.at >= from && item.at < to)
    .sort((a, b) => (a.at - b.at || (a.id < b.id ? -1 : 1)) * (reverse ? -1 : 1));
  if (call === 'count') return String(items.length);
  if (call === 'pages') return inWords(items.slice(0, 2 * PAGE_SIZE), items.length > 2 * PAGE_SIZE);
  return inWords(call === 'first' ? items.slice(0, 1) : items);
}

/** The state after a commit, or how one of its queries differs from the model. */
function apply(before: State, { steps }: Commit): State | string {
  let state = before;
  for (const step of steps) {
    if ('question' in step) {
      const wanted = answerOf(state, step.question);
      if (wanted === step.answer) continue;
      return `${JSON.stringify(step.question)} returned [${step.answer}], the model [${wanted}]`;
    }
    const next = new Map(state);
    if (step.item) next.set(step.id, step.item);
    else next.delete(step.id);
    state = next;
  }
  return state;
}

/**
 * Looks for an order of the commits that respects their times, and in which each query returns what the model does.
 * A counter in the ring would give the order, but it would also make all transactions conflict, and hide the faults.
 * Returns null if there is one, and otherwise the difference at which the longest replay has stopped.
 */
export function replay(commits: readonly Commit[]): string | null {
  const seen = new Set<string>();
  let furthest = { restCount: Infinity, text: 'the search was cut off' };
  const visit = (rest: readonly Commit[], state: State): boolean => {
    const [first] = rest;
    if (!first) return true;
    const tags = [...state.values()].map(({ tag }) => tag).sort((a, b) => a - b);
    const name = `${rest.map(commit => commits.indexOf(commit)).join()} ${tags.join()}`;
    if (seen.has(name) || seen.add(name).size > VISITS_MAX) return false;
    const possible = rest
      .filter(({ startMs }) => startMs <= first.endMs)
      .flatMap(commit => {
        const after = apply(state, commit);
        if (typeof after !== 'string') return [{ commit, after }];
        if (rest.length < furthest.restCount) furthest = { restCount: rest.length, text: after };
        return [];
      });
    // A commit that writes nothing can always go first.
    const reader = possible.find(({ after }) => after === state);
    return (reader ? [reader] : possible).some(({ commit, after }) =>
      visit(
        rest.filter(other => other !== commit),
        after,
      ),
    );
  };
  const isFound = visit(
    commits.toSorted((a, b) => a.endMs - b.endMs),
    new Map(),
  );
  return isFound ? null : `no order of the commits explains their queries: ${furthest.text}`;
}
