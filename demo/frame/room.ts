/*
 * A room gives every page of the demo a network of its own. It is part of the address, `?room=…`, so links between the
 * pages and invitations lead into it, and the address without it still leads to the earlier data.
 */

/** Null outside a room. */
export const room = new URLSearchParams(location.search).get('room') || null;

/** The network of a page in the current room. */
export function networkInRoom(network: string): string {
  return room === null ? network : `${network}-${room}`;
}

/** This page in a room that nobody has used yet. */
export function newRoomAddress(): string {
  const [id = 0n] = crypto.getRandomValues(new BigUint64Array(1));

  const address = addressWithoutRoom();
  address.searchParams.set('room', id.toString(36));
  return address.href;
}

/** Also drops the network and the fragment, which name data of the place that is left. */
export function addressWithoutRoom(): URL {
  const address = new URL(location.href);
  address.searchParams.delete('room');
  address.searchParams.delete('network');
  address.hash = '';
  return address;
}
