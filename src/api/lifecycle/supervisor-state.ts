import type { TabringError } from '../../core/kernel/errors.ts';
import { unreachable } from '../../core/kernel/machine.ts';

/** What a tab's supervisor is doing. */
export type Phase =
  /** A session begins, or the former one ends. Calls wait. */
  | { readonly type: 'starting' }
  /** The session is on a ring, and takes calls. */
  | { readonly type: 'running' }
  /** The session finishes its calls before a planned restart. New calls wait. */
  | { readonly type: 'draining' }
  /** A session has failed to start. Calls reject until the next attempt. */
  | { readonly type: 'resting' }
  /** The page is frozen or in the back/forward cache. Calls wait. */
  | { readonly type: 'paused' }
  | { readonly type: 'left'; readonly failure: TabringError | null };

export type State = {
  readonly phase: Phase;
  /** Generation counter: callbacks of an older generation are ignored. */
  readonly turn: number;
  /** Whether the peer was ever on a ring, or `join` has resolved without one. */
  readonly hasJoined: boolean;
};

/** What can change the state. */
export type News =
  | { readonly type: 'joinedEarly' | 'placed' | 'failed' | 'rested' }
  | { readonly type: 'drainBegun' | 'drainFailed' | 'restarted' | 'paused' }
  | { readonly type: 'ended'; readonly failure: TabringError | null };

export const FIRST_STATE: State = { phase: { type: 'starting' }, turn: 0, hasJoined: false };

export function holdsCalls({ phase: { type } }: State): boolean {
  return type === 'starting' || type === 'draining' || type === 'paused';
}

/** Whether no session runs, and none begins by itself. */
export function isOver({ phase: { type } }: State): boolean {
  return type === 'paused' || type === 'left';
}

/** Decides every change of the state. News that does not apply to a state leaves it as it is. */
export function nextState(state: State, news: News): State {
  const move = (from: Phase['type'], type: Exclude<Phase['type'], 'left'>): State =>
    state.phase.type === from ? { ...state, phase: { type } } : state;
  const nextTurn = (phase: Phase): State => ({ ...state, phase, turn: state.turn + 1 });
  switch (news.type) {
    case 'joinedEarly':
      return { ...state, hasJoined: true };
    case 'placed':
      return { ...move('starting', 'running'), hasJoined: true };
    case 'failed':
      return move('starting', 'resting');
    case 'rested':
      return move('resting', 'starting');
    case 'drainBegun':
      return move('running', 'draining');
    case 'drainFailed':
      return move('draining', 'running');
    case 'restarted':
      return state.phase.type === 'left' ? state : nextTurn({ type: 'starting' });
    case 'paused':
      return isOver(state) ? state : nextTurn({ type: 'paused' });
    case 'ended':
      return nextTurn({ type: 'left', failure: news.failure });
    default:
      return unreachable(news);
  }
}
