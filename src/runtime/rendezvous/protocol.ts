// The requests and answers of the rendezvous: see `signaling/README.md`. Only types, so pages may import them too.

/** What a member says of its data. */
export type MarkClaim = {
  /** A random id of the browser, or of the page if that stores nothing on disk. */
  readonly keeper: string;
  /** A hash of at most 16 characters. The server only compares it. */
  readonly lineage: string;
  readonly isOnDisk: boolean;
  /** `kept`: the browser has data already. `wanted`: the page is about to make the first write. */
  readonly data: 'none' | 'wanted' | 'kept';
};

/** `free`: the network has no mark. `own`: its mark names the page's lineage. `other`: it names only other lineages. */
export type MarkStanding = 'free' | 'own' | 'other';

/**
 * The lineages that a mark names; empty if the network has no mark. `'*'` matches every lineage. Null if the server cannot
 * name them, so that only the answer to `register` tells the page's standing.
 */
export type Lineages = readonly string[] | null;

/** Who a page without data waits for. */
export type Away = {
  /** The browsers that keep the data. 0 if only a vault or `--always-on` makes the page wait. */
  readonly keeperCount: number;
  /** More browsers have had the data than a mark lists. */
  readonly isCrowd: boolean;
  /** How long ago a keeper was last connected; null if unknown. After a crash of the server, it may be ten minutes off. */
  readonly forMs: number | null;
  /** The server runs with `--always-on` for this network, so no page can start it afresh. */
  readonly isAlwaysOn?: true;
};

type FromPage = {
  readonly network: string;
  /** The id of the page's websocket. */
  readonly id: string;
  /** Members that this page could not reach since its last request. */
  readonly failed?: readonly string[] | undefined;
};

export type IntroduceRequest = FromPage & {
  readonly action: 'introduce';
  readonly holdsStore: boolean;
  readonly isAlwaysOn?: boolean | undefined;
  /** The page founds the network even if it has a mark. */
  readonly isAfresh?: boolean | undefined;
  /** The id under which the page's browser has kept the data that it has now lost. */
  readonly dropped?: string | undefined;
  /** The lineage in which the page's browser has been without seeing a write. */
  readonly unwritten?: string | undefined;
};

export type RegisterRequest = FromPage & {
  readonly action: 'register';
  readonly isAlwaysOn?: boolean | undefined;
  /** The members to which the page's first contacts have opened. */
  readonly reached?: readonly string[] | undefined;
  /** Missing from a page of 0.9.0. */
  readonly mark?: MarkClaim | undefined;
};

export type PageRequest =
  | IntroduceRequest
  | RegisterRequest
  | (FromPage & { readonly action: 'renew' | 'find' | 'withdraw' });

/** A browser has deleted the network's data. This request needs no websocket. */
export type DropRequest = {
  readonly action: 'drop';
  readonly network: string;
  readonly keeper: string;
};

export type RendezvousRequest = PageRequest | DropRequest;

export type RendezvousAnswer =
  | { readonly type: 'found'; readonly renewMs: number; readonly lineages: Lineages }
  | { readonly type: 'join'; readonly members: readonly string[]; readonly lineages: Lineages }
  | {
      readonly type: 'wait';
      readonly waitMs: number;
      /** A page with a store is connected, or has just closed. */
      readonly isHolderAway?: true;
      /** The page may not found, because the network has data. */
      readonly isMarked?: true;
      /** Set with `isMarked`. */
      readonly away?: Away;
      /** Set with `isMarked` unless `isHolderAway` is. It makes a page of 0.9.0 wait. */
      readonly isAlwaysOnAway?: true;
    }
  | { readonly type: 'registered'; readonly isListed: boolean; readonly mark: MarkStanding }
  | { readonly type: 'members'; readonly members: readonly string[] }
  | { readonly type: 'withdrawn' }
  | { readonly type: 'dropped' }
  /** The mark names another lineage than `unwritten`. The page must give that up, and ask again. */
  | { readonly type: 'void' };

/** The request has failed for now. The server sends this as HTTP status 503. */
export type Unavailable = {
  readonly type: 'unavailable';
  readonly code: 'full' | 'marks-failed';
  readonly message: string;
};

/** Sent on the websocket of a member without data, when another page has made the network's first write. */
export type MarkedMessage = {
  readonly type: 'MARKED';
  readonly payload: { readonly lineages: readonly string[] };
};
