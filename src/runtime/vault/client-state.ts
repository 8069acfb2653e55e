import { unreachable } from '../../core/kernel/machine.ts';
import type { Note, ServerState } from './frames.ts';
import type { VaultConnection } from './vault-connection.ts';
import type { VaultRunner } from './vault-runner.ts';

type Answered = { readonly connection: VaultConnection; readonly server: ServerState };

/** How a tab takes part in its vault. */
type State =
  /** It has no connection, and opens the next one after a pause. */
  | { readonly type: 'away' }
  /** The server has not answered yet. */
  | { readonly type: 'connecting'; readonly connection: VaultConnection }
  /** Another tab is the runner, or none is. */
  | ({ readonly type: 'following' } & Answered)
  | ({ readonly type: 'running'; readonly runner: VaultRunner } & Answered)
  /**
   * Another connection of this tab changes the token, so refusals are ignored. If that fails, the state is `before`, and
   * `restart` is due.
   */
  | { readonly type: 'aside'; readonly before: State; readonly restart: (() => void) | null }
  /** The log has ended, so the tab connects no more. */
  | { readonly type: 'removed' };

/** What can change the state. */
export type News =
  | { readonly type: 'dialed'; readonly connection: VaultConnection }
  | { readonly type: 'answered'; readonly server: ServerState }
  | { readonly type: 'elected'; readonly runner: VaultRunner }
  | { readonly type: 'restartWanted'; readonly restart: () => void }
  | { readonly type: 'deposed' | 'disconnected' | 'removed' | 'asideBegun' | 'asideFailed' };

const AWAY: State = { type: 'away' };

/** The state of a `VaultClient`, which its parts share. */
export class ClientState {
  readonly #ended: AbortSignal;
  #current = AWAY;

  /** `ended` fires when the session ends. */
  constructor(ended: AbortSignal) {
    this.#ended = ended;
  }

  get current(): State {
    return this.#current;
  }

  apply(news: News): void {
    this.#current = nextState(this.#current, news);
  }

  get connection(): VaultConnection | null {
    return 'connection' in this.#current ? this.#current.connection : null;
  }

  /** The server's last answer on the present connection. */
  get server(): ServerState | null {
    return 'server' in this.#current ? this.#current.server : null;
  }

  /** Null unless this tab is elected. */
  get runner(): VaultRunner | null {
    return this.#current.type === 'running' ? this.#current.runner : null;
  }

  /** The runner's note. The note of this tab's own runner is newer than the one that the server passes on. */
  get note(): Note | null {
    return this.runner?.note ?? this.server?.note ?? null;
  }

  /** The log of that note. A runner scans all slots for a whole note, and the peer asks for the log once for each slot. */
  get log(): Note['log'] {
    const { runner, server } = this;
    return runner ? runner.log : (server?.note?.log ?? null);
  }

  get isAside(): boolean {
    return this.#current.type === 'aside';
  }

  get isRemoved(): boolean {
    const state = this.#current;
    return (state.type === 'aside' ? state.before : state).type === 'removed';
  }

  /** Whether the tab will never connect again. */
  get isOver(): boolean {
    return this.isRemoved || this.#ended.aborted;
  }
}

/** Decides every change of the state. News that does not apply to a state leaves it as it is. */
function nextState(state: State, news: News): State {
  switch (news.type) {
    case 'dialed':
      return state.type === 'away' ? { type: 'connecting', connection: news.connection } : state;
    case 'answered':
      if (state.type === 'connecting') return { ...state, type: 'following', server: news.server };
      return 'server' in state ? { ...state, server: news.server } : state;
    case 'elected':
      return 'server' in state ? { ...state, type: 'running', runner: news.runner } : state;
    case 'deposed':
      if (state.type !== 'running') return state;
      return { type: 'following', connection: state.connection, server: state.server };
    case 'disconnected':
      return 'connection' in state ? AWAY : state;
    case 'removed':
      return { type: 'removed' };
    case 'asideBegun':
      return { type: 'aside', before: state.type === 'removed' ? state : AWAY, restart: null };
    case 'restartWanted':
      return state.type === 'aside' ? { ...state, restart: news.restart } : state;
    case 'asideFailed':
      return state.type === 'aside' ? state.before : state;
    default:
      return unreachable(news);
  }
}
