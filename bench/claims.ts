import { distance, inOpenClosed, SPACE, type Id } from '../src/core/kernel/identifier.ts';

/** The part `(from, to]` of the circle is said to be `owner`'s; `(a, a]` is all of it. */
export type Claim = { readonly owner: number; readonly from: Id; readonly to: Id };

export type ClaimFigures = {
  /** Pairs of claims that came to contradict each other. */
  readonly conflicts: number;
  /** Changes of claims, and how many of them left two in contradiction. */
  readonly changes: number;
  readonly changesInConflict: number;
  /** How long some identifier had two owners, milliseconds. */
  readonly conflictMs: number;
  /** The part of the circle, 0 to 1, that nobody spoke for: the mean over time. */
  readonly unclaimedShare: number;
};

/**
 * Counts instants with two claimants. Each speaker makes at most one claim at a time, about itself
 * or about another peer; two claims contradict each other when they give the same identifier to two
 * different owners.
 */
export class ClaimMeter {
  readonly #claims = new Map<number, Claim>();
  /** Speakers in contradiction, each with those it contradicts. */
  readonly #conflicts = new Map<number, Set<number>>();
  #beganMs: number;
  #sinceMs = 0;
  #conflictMs = 0;
  #conflictCount = 0;
  #changeCount = 0;
  #changesInConflict = 0;
  #unclaimed = 1;
  #unclaimedMs = 0;

  constructor(nowMs = 0) {
    this.#beganMs = nowMs;
  }

  /** Counts from here on; the claims stay. */
  restart(nowMs: number): void {
    this.#beganMs = nowMs;
    this.#sinceMs = nowMs;
    this.#conflictMs = 0;
    this.#conflictCount = 0;
    this.#changeCount = 0;
    this.#changesInConflict = 0;
    this.#unclaimedMs = 0;
  }

  /** `speaker` claims this from now on; null: nothing. */
  set(speaker: number, claim: Claim | null, nowMs: number): void {
    const known = this.#claims.get(speaker);
    const isSame =
      known?.owner === claim?.owner && known?.from === claim?.from && known?.to === claim?.to;
    if (isSame) return;
    this.#account(nowMs);
    this.#changeCount += 1;
    if (claim) this.#claims.set(speaker, claim);
    else this.#claims.delete(speaker);
    this.#judge(speaker, claim);
    this.#unclaimed = 1 - coverage([...this.#claims.values()]);
    if (this.#conflicts.size > 0) this.#changesInConflict += 1;
  }

  figures(nowMs: number): ClaimFigures {
    this.#account(nowMs);
    return {
      conflicts: this.#conflictCount,
      changes: this.#changeCount,
      changesInConflict: this.#changesInConflict,
      conflictMs: this.#conflictMs,
      unclaimedShare: this.#unclaimedMs / Math.max(1, nowMs - this.#beganMs),
    };
  }

  #account(nowMs: number): void {
    if (this.#conflicts.size > 0) this.#conflictMs += nowMs - this.#sinceMs;
    this.#unclaimedMs += this.#unclaimed * (nowMs - this.#sinceMs);
    this.#sinceMs = nowMs;
  }

  #judge(speaker: number, claim: Claim | null): void {
    const before = this.#conflicts.get(speaker) ?? new Set();
    const after = new Set<number>();
    if (claim) {
      for (const [other, theirs] of this.#claims) {
        if (other !== speaker && contradicts(claim, theirs)) after.add(other);
      }
    }
    for (const other of before) if (!after.has(other)) this.#settle(other, speaker);
    for (const other of after) {
      if (!before.has(other)) this.#conflictCount += 1;
      const theirs = this.#conflicts.get(other) ?? new Set();
      this.#conflicts.set(other, theirs.add(speaker));
    }
    if (after.size > 0) this.#conflicts.set(speaker, after);
    else this.#conflicts.delete(speaker);
  }

  #settle(speaker: number, other: number): void {
    const theirs = this.#conflicts.get(speaker);
    theirs?.delete(other);
    if (theirs?.size === 0) this.#conflicts.delete(speaker);
  }
}

/** Two arcs have a point in common exactly if one of them holds the other's last point. */
function contradicts(a: Claim, b: Claim): boolean {
  if (a.owner === b.owner) return false;
  return inOpenClosed(a.to, b.from, b.to) || inOpenClosed(b.to, a.from, a.to);
}

/** The part of the circle, 0 to 1, that is in at least one of the arcs. */
function coverage(claims: readonly Claim[]): number {
  const [first] = claims;
  if (!first) return 0;
  // Cut open where one of them ends: what reaches beyond begins at the other end anew.
  const cut = first.to;
  const spans: (readonly [from: number, to: number])[] = [];
  for (const { from, to } of claims) {
    if (from === to) return 1;
    const [begin, end] = [distance(cut, from), distance(cut, to) || SPACE];
    if (begin < end) spans.push([begin, end]);
    else spans.push([begin, SPACE], [0, end]);
  }
  spans.sort(([a], [b]) => a - b);
  let [covered, reach] = [0, 0];
  for (const [from, to] of spans) {
    if (to <= reach) continue;
    covered += to - Math.max(from, reach);
    reach = to;
  }
  return covered / SPACE;
}
