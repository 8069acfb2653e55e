/** An `add` as the files service would do it without an outbox. The signal's reason is the error to throw. */
export type OnlineAdd = (
  signal: AbortSignal,
) => Promise<{ readonly id: string; readonly size: number }>;

/** A plain `add`. */
export interface PlainAdd {
  /** The name of the hold that keeps its file. */
  readonly hold: string;
  readonly addOnline: OnlineAdd;
}

/** The files that a peer has saved beside its outbox. */
export interface OfflineFiles {
  /** Saves the file, and also runs `addOnline` while the network answers. */
  add(blob: Blob, call: PlainAdd, signal: AbortSignal): ReturnType<OnlineAdd>;
  /** Undefined unless the file is saved. */
  read(id: string, range: { from: number; to: number; type: string }): Promise<Blob | undefined>;
}

/** By ring, a function that loads them. It is set once the page has an offline collection with `files`. */
export const offlineFiles = /* @__PURE__ */ new WeakMap<object, () => Promise<OfflineFiles>>();
