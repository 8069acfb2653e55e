import type { Tabring } from '../../../../../src/index.ts';
import { collection, outbox } from '../../../../../src/services/collections/index.ts';

const CARD_COUNT = 2;
const FIELDS = ['colour', 'title'] as const;
const TOKEN = /card\d+/g;

/** One call. The values that it writes are its token, which no other call has. */
interface Edit {
  readonly token: string;
  readonly who: string;
  readonly card: number;
  /** The places that it writes: fields of the card, or `comment` for a new comment. */
  readonly writes: readonly string[];
  /** The places whose values it may replace. */
  readonly replaces: readonly string[];
  /** The tokens that its browser had shown when it was saved. Null if it was refused. */
  saw: ReadonlySet<string> | null;
  /** The number of calls that had been made when this one resolved. Null if it never has. */
  savedAfter: number | null;
  isRetried: boolean;
}

/** The tab's side of `Cards`. */
export interface CardUser {
  /** Inserts the cards. */
  begin(): Promise<unknown>;
  /** Makes a random edit, or retries a rejected one. */
  edit(random: () => number): void;
  audit(): Promise<string[]>;
}

/**
 * People change, replace, comment on and delete the same few cards. Checks that each saved edit is in the rows, or was
 * replaced by somebody who had seen it, or its author was told.
 */
export class Cards {
  /** The ids of the actions that were rejected with `changed`. */
  readonly conflicts = new Set<string>();
  retryCount = 0;
  readonly #edits: Edit[] = [];
  /** By person: the tokens that its views have shown. */
  readonly #shown = new Map<string, Set<string>>();
  /** The tokens that an outbox has listed as rejected. */
  readonly #told = new Set<string>();
  /** The tokens that were lost with a disk that a backup has replaced. */
  readonly #lost = new Set<string>();
  readonly #violations: string[];

  constructor(violations: string[]) {
    this.#violations = violations;
  }

  /** The tokens of the edits that are on a disk now. A call may wait for seconds before it is saved. */
  get savedTokens(): ReadonlySet<string> {
    return new Set(this.#edits.flatMap(edit => (edit.savedAfter === null ? [] : edit.token)));
  }

  /** A person's disk goes back to the time when these edits were saved. */
  restore(who: string, savedTokens: ReadonlySet<string>): void {
    for (const edit of this.#edits) {
      if (edit.who === who && !savedTokens.has(edit.token)) this.#lost.add(edit.token);
    }
  }

  /** `who` is the same for the copies of a profile, because they share their receipts, as tabs do. */
  open(ring: Tabring, who: string): CardUser {
    const cards = collection(ring, 'cards', { offline: true });
    const comments = collection(ring, 'comments', {
      offline: true,
      references: { card: { to: cards, onDelete: 'cascade' } },
    });

    const shown = this.#shown.get(who) ?? new Set<string>();
    this.#shown.set(who, shown);
    const show = (rows: unknown): void => tokensIn(rows).forEach(token => shown.add(token));
    for (const rows of [cards, comments]) {
      rows.where({}).observe(show, { optimistic: true, size: 1_000, onError: () => {} });
    }

    const box = outbox(ring);
    const rejected = () =>
      box.state.rejected.filter(({ name }) => /^(cards|comments)\./.test(name));
    box.observe(() => {
      for (const { id, args, error, conflicts } of rejected()) {
        for (const token of tokensIn(args)) this.#told.add(token);
        if (error.code === 'changed') this.conflicts.add(id);
        show(conflicts);
      }
    });

    const save = async (edit: Edit, write: Promise<unknown>): Promise<void> => {
      this.#edits.push(edit);
      // Until the answer it may be on disk, although its tab crashes.
      edit.saw = shown;
      await write.catch((error: unknown) => {
        edit.saw = null;
        throw error;
      });
      edit.saw = new Set(shown);
      edit.savedAfter = this.#edits.length;
    };

    const call = async (random: () => number): Promise<unknown> => {
      const draw = random();
      const conflict = rejected().find(({ conflicts }) => conflicts);
      if (conflict && draw < 0.05) return this.#retry(who, conflict, () => box.retry(conflict.id));

      const card = Math.floor(random() * CARD_COUNT);
      const token = `card${this.#edits.length}`;
      const editOf = (writes: readonly string[], replaces = writes): Edit => ({
        ...{ token, who, card, writes, replaces },
        ...{ saw: null, savedAfter: null, isRetried: false },
      });

      const row = { id: card, colour: token, title: token };
      if (draw < 0.2) return save(editOf(FIELDS), cards.put(row));
      if (draw < 0.3) return save(editOf([], [...FIELDS, 'comment']), cards.delete(card));
      if (draw < 0.45) return save(editOf(['comment'], []), comments.insert({ id: token, card }));
      const field = FIELDS[Math.floor(random() * FIELDS.length)]!;
      return save(editOf([field]), cards.update(card, { [field]: token }));
    };

    return {
      begin: () => cards.insertAll(Array.from({ length: CARD_COUNT }, (_, id) => ({ id }))),
      edit: random =>
        void call(random).catch((error: { code?: string }) => {
          const expected = ['incomplete', 'not-found', 'store-full'];
          if (!expected.includes(error.code ?? '')) this.#violations.push(String(error));
        }),
      audit: async () => this.#audit(await cards.where({}).all(), await comments.where({}).all()),
    };
  }

  /** A retry is the user's decision to replace whatever the row has. */
  async #retry(
    who: string,
    { name, args }: { name: string; args: unknown },
    retry: () => Promise<void>,
  ): Promise<void> {
    const tokens = tokensIn(args);
    const { id } = args as { id: number };
    for (const edit of this.#edits) {
      const isDeletion = name === 'cards.delete' && edit.card === id && edit.writes.length === 0;
      if (edit.who === who && (isDeletion || tokens.includes(edit.token))) edit.isRetried = true;
    }
    await retry();
    this.retryCount += 1;
  }

  #audit(cards: readonly Record<string, unknown>[], comments: readonly object[]): string[] {
    const commentTokens = tokensIn(comments);
    return this.#edits.flatMap((edit, at) => {
      const { token, who, card, writes, savedAfter } = edit;
      if (savedAfter === null || this.#told.has(token) || this.#lost.has(token)) return [];

      const row = cards.find(({ id }) => id === card);
      const isInRows = (place: string): boolean =>
        place === 'comment' ? commentTokens.includes(token) : row?.[place] === token;
      const mayReplace = (place: string, other: Edit): boolean => {
        if (other === edit || other.card !== card || !other.replaces.includes(place)) return false;
        if (other.isRetried) return true;
        // An own edit must not have ended before this one began. Two tabs may save their calls in either order.
        if (other.who === who) return other.saw !== null && (other.savedAfter ?? Infinity) > at;
        return !this.#told.has(other.token) && other.saw?.has(token) === true;
      };

      return writes
        .filter(place => !isInRows(place))
        .filter(place => !this.#edits.some(other => mayReplace(place, other)))
        .map(
          place =>
            `${token} of ${who} has vanished from the ${place} of ${card}, unseen and untold`,
        );
    });
  }
}

function tokensIn(value: unknown): string[] {
  return JSON.stringify(value ?? null).match(TOKEN) ?? [];
}
