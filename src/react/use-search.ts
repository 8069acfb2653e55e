import { useEffect, useState } from 'react';
import type { ViewError } from '../kit/errors.ts';
import { keepIdentity, type Collection, type RowsState } from '../services/collections/index.ts';

/** The result of `useSearch`. */
export type SearchState<Row> = Omit<RowsState<Row>, 'pending' | 'isLocal'>;

const NOTHING: SearchState<never> = { rows: [], isLoading: false, hasMore: false, error: null };
const LOADING: SearchState<never> = { ...NOTHING, isLoading: true };

const HITS_MAX = 20;

/**
 * The rows that `search` finds, the best first; renders again when they change. During a new search in the same
 * collection the former results stay. A blank text finds nothing. Pass null as the collection while there is no ring.
 */
export function useSearch<Row, Input>(
  collection: Collection<Row, Input> | null,
  text: string,
  { limit = HITS_MAX }: { readonly limit?: number } = {},
): SearchState<Row> {
  const [found, setFound] = useState<{
    readonly of: unknown;
    readonly state: SearchState<Row>;
  } | null>(null);
  const isBlank = text.trim() === '';
  useEffect(() => {
    if (!collection || isBlank) return setFound(null);
    const change = (next: (state: SearchState<Row>) => SearchState<Row>): void =>
      setFound(former => ({
        of: collection,
        state: next(former?.of === collection ? former.state : LOADING),
      }));
    change(state => ({ ...state, isLoading: true, error: null }));
    return collection.observeSearch(
      text,
      ({ hits, isComplete }) => {
        const rows = hits.slice(0, limit).map(({ row }) => row);
        change(state => ({
          rows: keepIdentity(state.rows, rows, collection.key),
          isLoading: !isComplete,
          hasMore: hits.length > limit,
          error: null,
        }));
      },
      {
        limit: limit + 1,
        onError: error =>
          change(state => ({ ...state, isLoading: false, error: error as ViewError })),
      },
    );
  }, [collection, text, isBlank, limit]);
  // Decided while rendering: an effect would come after the former collection's rows were drawn.
  if (!collection || isBlank) return NOTHING;
  return found?.of === collection ? found.state : LOADING;
}
