/*
 * `tabring/testing/page`: several people inside one page, for tests of elements and components.
 */

import { PageNetwork, type TestNetwork } from './page-network.ts';

export type { SettledOptions } from '../obstacles.ts';
export type { TestNetwork } from './page-network.ts';
export type { LockOptions } from '../lock-options.ts';
export type { Person } from './page-person.ts';

/**
 * Starts a network inside this page. Its rings and clients are real, and its links and disks are simulated, so it needs
 * no server. Call `close` at the end.
 */
export async function testNetwork(): Promise<TestNetwork> {
  return new PageNetwork();
}
