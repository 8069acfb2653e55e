import * as Y from 'yjs';

/* Reads and rewrites Yjs updates without their document. */

type Struct = Y.Item | Y.GC;
type Deletions = ReturnType<typeof Y.createDeleteSet>;

/** An update without any change. */
export const NO_CHANGE: Uint8Array = /* @__PURE__ */ Uint8Array.of(0, 0);

/** `Y.mergeUpdates` takes quadratic time in the number of its arguments, so this merges halves. */
export function merge(updates: Uint8Array[]): Uint8Array {
  if (updates.length <= 32) return Y.mergeUpdates(updates);
  const half = updates.length >> 1;
  return Y.mergeUpdates([merge(updates.slice(0, half)), merge(updates.slice(half))]);
}

/** Applies the updates that Yjs can read. Providers report the others. */
export function docOf(updates: readonly Uint8Array[], doc = new Y.Doc()): Y.Doc {
  doc.transact(() => {
    for (const update of updates) attempt(() => Y.applyUpdate(doc, update));
  });
  return doc;
}

/** Undefined if Yjs cannot read the update. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Whether the update has content that the document has not applied. Content that the update itself erases does not count. */
export function addsTo(doc: Y.Doc, update: Uint8Array): boolean {
  const { structs, ds } = Y.decodeUpdate(update);
  return structs.some(struct => {
    const { client, clock } = struct.id;
    const from = Math.max(clock, Y.getState(doc.store, client));
    return hasContent(struct) && !isErased(ds, client, from, clock + struct.length);
  });
}

/** Whether the update erases content that the document still has. */
export function erasesFrom(doc: Y.Doc, update: Uint8Array): boolean {
  const own = Y.createDeleteSetFromStructStore(doc.store);
  return [...Y.decodeUpdate(update).ds.clients].some(([client, ranges]) => {
    const end = Y.getState(doc.store, client);
    return ranges.some(
      ({ clock, len }) => !isErased(own, client, clock, Math.min(clock + len, end)),
    );
  });
}

/** The update without its deletions. */
export function additionsOf(update: Uint8Array): Uint8Array {
  return encode(Y.decodeUpdate(update).structs, Y.createDeleteSet());
}

/** The update without its content. */
export function deletionsOf(update: Uint8Array): Uint8Array {
  return encode([], Y.decodeUpdate(update).ds);
}

/** The update with a gap in place of all content that these deletions erase. */
export function withoutErased(update: Uint8Array, erased: Deletions): Uint8Array {
  const { structs, ds } = Y.decodeUpdate(update);
  return encode(
    structs.flatMap<Struct>(struct => (hasContent(struct) ? cut(struct, erased) : struct)),
    ds,
  );
}

/** The whole content of a new document, as if the client with this id had written it. */
export function writtenBy(client: number, doc: Y.Doc): Uint8Array {
  const { structs } = Y.decodeUpdate(Y.encodeStateAsUpdate(doc));
  for (const { id, origin, rightOrigin, parent } of structs as Y.Item[]) {
    for (const one of [id, origin, rightOrigin, parent]) {
      if (one instanceof Y.ID && one.client === doc.clientID) one.client = client;
    }
  }
  return encode(structs, Y.createDeleteSet());
}

/** The size of what a transaction has erased. An embedded photo has the length 1, so its deletion does not tell. */
export function erasedBytesOf(transaction: Y.Transaction): number {
  const encoder = new Y.UpdateEncoderV1();
  Y.iterateDeletedStructs(transaction, transaction.deleteSet, struct => {
    if (hasContent(struct)) struct.content.write(encoder, 0);
  });
  return encoder.toUint8Array().length;
}

function hasContent(struct: Struct): struct is Y.Item {
  return struct instanceof Y.Item && !(struct.content instanceof Y.ContentDeleted);
}

/** The erased ranges of a client that end after this clock. They are sorted, and do not touch. */
function* rangesAfter({ clients }: Deletions, client: number, clock: number) {
  const ranges = clients.get(client) ?? [];
  let low = 0;
  for (let high = ranges.length; low < high;) {
    const at = (low + high) >> 1;
    const range = ranges[at] as (typeof ranges)[0];
    if (range.clock + range.len <= clock) low = at + 1;
    else high = at;
  }
  for (let range; (range = ranges[low]); low++) {
    yield [range.clock, range.clock + range.len] as const;
  }
}

function isErased(ds: Deletions, client: number, from: number, to: number): boolean {
  const [[start, end] = [Infinity, 0]] = rangesAfter(ds, client, from);
  return from >= to || (start <= from && end >= to);
}

/** Splits an item as Yjs does. A type stays, because its children may be in other updates. */
function cut(item: Y.Item, erased: Deletions): Y.Item[] {
  if (item.content instanceof Y.ContentType) return [item];
  const { id, rightOrigin, parent, parentSub } = item;
  const pieces = [] as Y.Item[];
  const end = id.clock + item.length;
  let clock = id.clock;
  let rest = item.content;
  const take = (to: number, isGap: boolean): void => {
    if (to <= clock) return;
    const content = isGap ? new Y.ContentDeleted(to - clock) : rest;
    if (to < end) rest = rest.splice(to - clock);
    const origin = clock === id.clock ? item.origin : Y.createID(id.client, clock - 1);
    const own = Y.createID(id.client, clock);
    pieces.push(new Y.Item(own, null, origin, null, rightOrigin, parent, parentSub, content));
    clock = to;
  };
  for (const [from, to] of rangesAfter(erased, id.client, clock)) {
    if (from >= end) break;
    take(from, false);
    take(Math.min(to, end), true);
  }
  take(end, false);
  return pieces;
}

/** The inverse of `Y.decodeUpdate`. In this format, `writeLen` writes any number. */
function encode(structs: readonly Struct[], { clients }: Deletions): Uint8Array {
  const encoder = new Y.UpdateEncoderV1();
  const write = (...numbers: number[]): void => numbers.forEach(one => encoder.writeLen(one));
  const starts = structs.flatMap(({ id }, at) =>
    id.client === structs[at - 1]?.id.client ? [] : at,
  );
  write(starts.length);
  for (const [at, start] of starts.entries()) {
    const own = structs.slice(start, starts[at + 1]);
    const { id } = own[0] as Struct;
    write(own.length, id.client, id.clock);
    for (const struct of own) struct.write(encoder, 0);
  }
  write(clients.size);
  for (const [client, ranges] of clients) {
    write(client, ranges.length);
    for (const { clock, len } of ranges) write(clock, len);
  }
  return encoder.toUint8Array();
}
