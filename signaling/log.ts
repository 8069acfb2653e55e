import { Budget } from './budget.ts';

const LINES = { burst: 5, perSecond: 1 / 60 };

/** Replaces the passwords in the addresses of databases. */
export function withoutPasswords(text: string): string {
  return text.replace(/(:\/\/[^:\s]*:).*@/g, '$1***@').replace(/(password=)[^&\s]*/gi, '$1***');
}

/** Writes a few entries of each kind at once, and then one a minute, so that a flood fills no disk and hides no other kind. */
export class BoundedLog {
  readonly #write: (text: string) => void;
  readonly #kinds = new Map<string, { readonly budget: Budget; omittedCount: number }>();

  constructor(write: (text: string) => void) {
    this.#write = write;
  }

  /** `kind` must come from a fixed set. */
  add(kind: string, text: string): void {
    const nowMs = performance.now();
    const state = this.#kinds.get(kind) ?? { budget: new Budget(LINES, nowMs), omittedCount: 0 };
    this.#kinds.set(kind, state);
    if (!state.budget.take(1, nowMs)) return void (state.omittedCount += 1);
    const omitted = state.omittedCount > 0 ? ` (and ${state.omittedCount} not logged)` : '';
    state.omittedCount = 0;
    this.#write(withoutPasswords(`${kind}${omitted}: ${text}`));
  }
}
