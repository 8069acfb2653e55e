/** Shares rise by this much, and are not halved below it. */
const STEP = 0.125;

/** What a tab sheds. */
export type Relief = {
  /** A factor for the ring's `backgroundShare`. */
  readonly background: number;
  /** The share of requests to optional handlers that is served. */
  readonly optional: number;
  readonly isWithdrawn: boolean;
};

export const NO_RELIEF: Relief = { background: 1, optional: 1, isWithdrawn: false };

/** The kinds of work that the tab is doing. Shedding any other kind would not help. */
export interface Work {
  readonly hasBackground: boolean;
  readonly hasOptional: boolean;
  readonly hasObjects: boolean;
}

export type Step = { readonly relief: Relief; readonly text: string };

export function isShedding({ background, optional, isWithdrawn }: Relief): boolean {
  return background < 1 || optional < 1 || isWithdrawn;
}

/** The next step under overload; null if nothing is left to shed. */
export function tighten(relief: Relief, work: Work): Step | null {
  if (work.hasBackground && relief.background > STEP) {
    return withBackground(relief, Math.max(STEP, relief.background / 2));
  }
  if (work.hasOptional && relief.optional > 0) {
    // The first step refuses all, so that the backlog drains. Later steps look for the share that the tab can bear.
    const isAll = relief.optional === 1 || relief.optional <= STEP;
    return withOptional(relief, isAll ? 0 : relief.optional / 2);
  }
  if (!work.hasObjects || relief.isWithdrawn) return null;
  return { relief: { ...relief, isWithdrawn: true }, text: 'hand the objects to other tabs' };
}

/** The next step back, in reverse order. A limit on work that has ended is lifted whole. */
export function relax(relief: Relief, work: Work): Step | null {
  if (relief.isWithdrawn) {
    return { relief: { ...relief, isWithdrawn: false }, text: 'offer to host objects again' };
  }
  if (relief.optional < 1) {
    return withOptional(relief, work.hasOptional ? Math.min(1, relief.optional + STEP) : 1);
  }
  if (relief.background === 1) return null;
  return withBackground(relief, work.hasBackground ? Math.min(1, relief.background + STEP) : 1);
}

function withBackground(relief: Relief, background: number): Step {
  return {
    relief: { ...relief, background },
    text: `give background calls ${percent(background)} of their share`,
  };
}

function withOptional(relief: Relief, optional: number): Step {
  return {
    relief: { ...relief, optional },
    text: `serve ${percent(optional)} of optional requests`,
  };
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
