import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { SignalingServer } from '../../../signaling/server.ts';
import type { Mark } from '../../../src/runtime/rendezvous/mark-store.ts';
import type { MarkClaim } from '../../../src/runtime/rendezvous/protocol.ts';
import { Page, until } from './clients.ts';

export function markOf(id: string, source = ''): Mark {
  return { keepers: [{ id, lineage: 'L', untilMs: null }], isCrowd: false, seenAtMs: 0, source };
}

/** Registers a page whose browser and lineage have its id. Resolves to its standing, or to the code of the refusal. */
export async function claim(
  page: Page,
  network: string,
  data: MarkClaim['data'],
): Promise<unknown> {
  const mark: MarkClaim = { keeper: page.id, lineage: page.id, isOnDisk: true, data };
  const answer = await page.ask('register', { network, mark });
  return answer['mark'] ?? (answer['error'] as { code: string }).code;
}

/** The browser `writer` makes the network's first write, and closes. */
export async function write(server: SignalingServer, network: string): Promise<void> {
  const page = await Page.open(server, 'writer');
  assert.equal(await claim(page, network, 'wanted'), 'own');
  page.socket.close(1000);
  await page.closed;
}

/** Whether a new device has to wait for the data, or may found. The network must have no member. */
export async function isMarked(server: SignalingServer, network: string): Promise<boolean> {
  const page = await Page.open(server, randomUUID());
  const answer = await until(
    () => page.ask('introduce', { holdsStore: false, network }),
    ({ type, isMarked: isSaid }) => type === 'found' || isSaid === true,
  );
  await page.ask('withdraw');
  return answer['type'] === 'wait';
}
