import type { PeerId } from '../../core/kernel/machine.ts';
import type { RingTerms } from '../../core/ring/ring-message.ts';
import type { Profile, Role } from '../../core/ring/traits.ts';

/** The roles of tabs that may be elected, the strongest first. */
const TAB_KINDS = ['host', 'member', 'auto'] as const;

/** `adopted`: stays the holder if it is one, but is never elected. `unfit`: cannot be the holder. */
export const CANDIDATE_KINDS = [...TAB_KINDS, 'adopted', 'unfit'] as const;

export type CandidateKind = (typeof CANDIDATE_KINDS)[number];

/** What a running peer shows to the other peers of its browser. */
export type HolderCandidate = {
  readonly peer: PeerId;
  readonly kind: CandidateKind;
  /** Null until it is known. Each lineage has its own holder, because cells move only within one. */
  readonly lineage: string | null;
  readonly isElected: boolean;
  /** Its page is hidden on a phone. */
  readonly isHidden?: boolean;
};

/** The peers that were elected last, by lineage. It may take a moment until a tab runs one of them again. */
export type NamedHolders = ReadonlyMap<string, PeerId>;

export type Verdict = {
  /** Null while there is none. */
  readonly holder: PeerId | null;
  /** Without a holder: the peers of which one has to be elected. */
  readonly candidates: readonly PeerId[];
  /** The strongest role among the tabs; null if no tab may have cells. */
  readonly role: Role | null;
};

export function lineageOf({ foundedAtMs, founder }: RingTerms): string {
  return `${foundedAtMs}/${founder}`;
}

/** The kind of a tab's own peer. */
export function kindOfTab(role: Role): CandidateKind {
  return TAB_KINDS.find(kind => kind === role) ?? 'unfit';
}

/**
 * Finds the holder among the peers of one browser. A holder stays as long as it can, because a change copies all its
 * data. It gives way only to a host, and only while its own tab is open and is no host. On a phone, the peers of
 * hidden pages give way to a visible tab.
 */
export function verdictOf(
  lineage: string,
  seats: readonly HolderCandidate[],
  named: NamedHolders,
): Verdict {
  const all = seats.filter(seat => seat.lineage === lineage);
  const visible = all.filter(({ isHidden }) => !isHidden);
  const here = visible.some(({ kind }) => kind !== 'adopted' && kind !== 'unfit') ? visible : all;
  const role = TAB_KINDS.find(kind => here.some(seat => seat.kind === kind)) ?? null;
  if (role === null) return { holder: null, candidates: [], role };
  const isCandidate = ({ kind }: HolderCandidate): boolean =>
    role === 'host' ? kind === 'host' : kind === 'member' || kind === 'auto';
  const fit = here.filter(seat => isCandidate(seat) || seat.kind === 'adopted');
  // Two are elected only if a tab has returned just as the others gave it up.
  const [elected] = peersOf(fit.filter(({ isElected }) => isElected));
  const former = named.get(lineage);
  const isComing = seats.every(
    seat => seat.peer !== former || (seat.lineage === null && seat.kind !== 'unfit'),
  );
  const isBack = fit.some(({ peer }) => peer === former);
  const candidates = peersOf(here.filter(isCandidate));
  const only = candidates.length === 1 ? candidates[0] : undefined;
  const holder = elected ?? (isComing || isBack ? former : undefined) ?? only ?? null;
  return { holder, candidates: holder ? [] : candidates, role };
}

/** The profile of the peer with this seat. `page`: that of the page which runs it. */
export function profileAt(
  seat: HolderCandidate,
  page: Profile,
  seats: readonly HolderCandidate[],
  named: NamedHolders,
): Profile {
  const { peer, lineage } = seat;
  const mayHold = kindOfTab(page.role) !== 'unfit';
  if (lineage === null) {
    // It must not attract cells in the moment between its join and the verdict.
    const others = [...named.values(), ...peersOf(seats.filter(({ kind }) => kind !== 'unfit'))];
    return mayHold && others.some(other => other !== peer) ? { ...page, isSibling: true } : page;
  }
  const { holder, role } = verdictOf(lineage, seats, named);
  if (role === null) {
    // The last tab leaves: its empty peer must not take the cells that the adopted holder hands over.
    const isOther = seats.some(other => other.peer !== peer && other.peer === named.get(lineage));
    return mayHold && isOther ? { ...page, isSibling: true } : page;
  }
  // An adopted holder serves all tabs of the browser, even if a guest runs it.
  if (holder === peer) return seat.kind === 'adopted' ? { ...page, role } : page;
  return mayHold ? { ...page, isSibling: true, ...(holder && { holder }) } : page;
}

function peersOf(seats: readonly HolderCandidate[]): PeerId[] {
  return [...new Set(seats.map(({ peer }) => peer))].sort();
}
