/** An item whose record has passed the store's check, and is decoded when it is first needed. */
export interface UnreadItem {
  readonly key: string;
  /** The size of its record. */
  readonly length: number;
  decode(): unknown;
}

/** A record has a valid checksum, but is no item. This run of the peer must end without finishing its step. */
export class UnreadableItem extends Error {
  constructor(key: string) {
    super(`the stored record of ${JSON.stringify(key)} is not an item`);
  }
}
