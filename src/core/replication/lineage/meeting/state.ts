import { unreachable, type PeerId } from '../../../kernel/machine.ts';
import { compareLineages, isSameLineage, type Lineage } from '../../views/view.ts';
import type { Heir } from '../lineage-message.ts';

/** How long a refused peer looks for other peers of its own network. */
const REFUSED_MS = 4_000;

/** How long a network that has closed no slot yet looks for the one that it was to merge into. */
const HEIR_MS = 30_000;

/** What a peer does about other networks of the same name. */
export type State =
  /** It knows no network into which its own has to merge. */
  | { readonly type: 'staying' }
  /** It has no place, because `contact` is of another network than its store. It dials `kin`, a peer of its own. */
  | {
      readonly type: 'refused';
      readonly contact: PeerId;
      readonly untilMs: number;
      readonly kin: PeerId | null;
    }
  /** Its network merges into `heir`. `boundMs`: when the heir was found, or this peer was last bound to it. */
  | { readonly type: 'merging'; readonly heir: Heir; readonly boundMs: number }
  /** Its store is emptied or set aside. Until it restarts, it still names the heir to other peers. */
  | { readonly type: 'over'; readonly heir: Heir | null };

/** What can change the state. */
export type News =
  | { readonly type: 'refused'; readonly contact: PeerId }
  | { readonly type: 'kinNamed'; readonly kin: PeerId }
  /** The peer has a place, asks for one again, or founds a ring of one. */
  | { readonly type: 'waitEnded' }
  /** A network has said that it stays, or a peer has named it as the heir. */
  | { readonly type: 'heirNamed'; readonly heir: Heir }
  /** Our network has decided to give way to this one, whatever its age. */
  | { readonly type: 'yielded'; readonly heir: Heir }
  /** That network merges into ours, or a restore has replaced one of the two. */
  | { readonly type: 'noHeir'; readonly lineage: Lineage }
  /** `isBound`: the peer has a contact in the heir, or has closed a slot. */
  | { readonly type: 'checked'; readonly isBound: boolean }
  | { readonly type: 'ended' };

export const STAYING: State = { type: 'staying' };

export function heirOf(state: State): Heir | null {
  return 'heir' in state ? state.heir : null;
}

/** Decides every change of the state. News that does not apply to a state leaves it as it is. */
export function nextState(state: State, news: News, nowMs: number): State {
  const known = heirOf(state);
  switch (news.type) {
    case 'refused':
      if (state.type === 'over') return state;
      return { type: 'refused', contact: news.contact, untilMs: nowMs + REFUSED_MS, kin: null };
    case 'kinNamed':
      return state.type === 'refused' ? { ...state, kin: news.kin } : state;
    case 'waitEnded':
      return state.type === 'refused' ? STAYING : state;
    case 'heirNamed': {
      // Of several heirs, the oldest takes the data.
      const order = known ? compareLineages(news.heir.lineage, known.lineage) : -1;
      if (order < 0) return withHeir(state, news.heir, nowMs);

      // The first contact may have moved since, as a vault's peer does with its runner. So the word of a peer that is
      // linked to a contact itself replaces it. A longer way does not: it may be our own, passed around the ring.
      const isFirstHand = news.heir.contact !== null && news.heir.contact.way.length <= 2;
      const takesContact = order === 0 && 'heir' in state && (!known?.contact || isFirstHand);
      return takesContact ? { ...state, heir: news.heir } : state;
    }
    case 'yielded':
      return withHeir(state, news.heir, nowMs);
    case 'noHeir':
      return known && isSameLineage(known.lineage, news.lineage)
        ? withHeir(state, null, nowMs)
        : state;
    case 'checked':
      if (state.type !== 'merging') return state;
      if (news.isBound) return { ...state, boundMs: nowMs };
      // A network with an heir takes in no other one, so it must not wait for it for ever.
      return nowMs - state.boundMs >= HEIR_MS ? STAYING : state;
    case 'ended':
      return { type: 'over', heir: known };
    default:
      return unreachable(news);
  }
}

function withHeir(state: State, heir: Heir | null, nowMs: number): State {
  if (state.type === 'over') return { type: 'over', heir };
  return heir ? { type: 'merging', heir, boundMs: nowMs } : STAYING;
}
