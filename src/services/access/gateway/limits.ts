const MIB = 2 ** 20;

/** The budgets of one gateway. */
export const LIMITS = {
  /** Chromium allows about 500 peer connections. */
  links: { webrtc: 100, websocket: 2_000, local: 100 },
  /** The part of the links that visitors may have. */
  visitorShare: 0.75,
  unprovedLinks: { webrtc: 8, websocket: 100, local: 100 },
  proofMs: 10_000,
  /** A client closes a link that is silent for 10 s. */
  pingMs: 3_000,
  silenceMs: 30_000,
  frameBytes: 2 * MIB,
  /** Of one link. These three count its reads and its writes apart. */
  callsPerSecond: 200,
  bytesPerSecond: MIB,
  openCalls: 100,
  /** The live queries and presences of one link, and its offline copies. */
  subscriptions: 1_000,
  copies: 100,
  /** Of all visitors together, and of all admitted people. Equal live queries are one of `queries`. */
  visitors: {
    readsAtOnce: 32,
    subscriptions: 20_000,
    queries: 2_000,
    newQueriesPerSecond: 200,
    updatesPerSecond: 1_000,
    listRows: 100_000,
  },
  people: {
    readsAtOnce: 256,
    subscriptions: 100_000,
    queries: 20_000,
    newQueriesPerSecond: 1_000,
    updatesPerSecond: 5_000,
    listRows: 500_000,
  },
  rowCount: 10_000,
  rowBytes: 32 * MIB,
  copyRowCount: 100_000,
  copyBytes: 128 * MIB,
};

export type Limits = typeof LIMITS;

export type PoolLimits = Limits['visitors'];
