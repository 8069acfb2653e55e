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
  /** Grows with each restart, each pause and the end. Work that began in an older generation must stop. */
  readonly generation: number;
  /** Whether the peer was ever on a ring, or `join` has resolved without one. */
  readonly hasJoined: boolean;
};

/** What can change the state. */
export type Transition =
  | { readonly type: 'joinedEarly' | 'placed' | 'failed' | 'rested' }
  | { readonly type: 'drainBegun' | 'drainFailed' | 'restarted' | 'paused' }
  | { readonly type: 'ended'; readonly failure: TabringError | null };

export const FIRST_STATE: State = { phase: { type: 'starting' }, generation: 0, hasJoined: false };

/** Whether new calls wait for a session. */
export function holdsCalls({ phase: { type } }: State): boolean {
  return type === 'starting' || type === 'draining' || type === 'paused';
}

/** Whether no session runs, and none begins by itself. */
export function isPausedOrLeft({ phase: { type } }: State): boolean {
  return type === 'paused' || type === 'left';
}

/** Decides every change of the state. A transition that does not apply to a state leaves it as it is. */
export function nextState(state: State, transition: Transition): State {
  const move = (from: Phase['type'], type: Exclude<Phase['type'], 'left'>): State =>
    state.phase.type === from ? { ...state, phase: { type } } : state;
  const nextGeneration = (phase: Phase): State => ({
    ...state,
    phase,
    generation: state.generation + 1,
  });
  switch (transition.type) {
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
      return state.phase.type === 'left' ? state : nextGeneration({ type: 'starting' });
    case 'paused':
      return isPausedOrLeft(state) ? state : nextGeneration({ type: 'paused' });
    case 'ended':
      return nextGeneration({ type: 'left', failure: transition.failure });
    default:
      return unreachable(transition);
  }
}
