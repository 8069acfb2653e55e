import type { Tabring } from 'tabring';
import {
  manage,
  type DeploymentDescription,
  type Manager,
  type PolicyPatch,
} from 'tabring/management';
import { objects } from 'tabring/objects';
import { Catalogue } from '../shop/objects/catalogue.ts';
import { Orders } from '../shop/objects/orders.ts';
import { Payment } from '../shop/objects/payment.ts';
import { acceptTroubles, type Page } from './troubles.ts';

/** Less patient than the library's defaults, so that a visitor sees each loop act within a minute. */
const IMPATIENT: PolicyPatch = {
  balance: { quietMs: 8_000, bytesMin: 3_000 },
  overload: { holdMs: 5_000 },
  protection: { messagesPerSecond: 100, newcomerMs: 0 },
  reliability: { incidentsMax: 1, newcomerMs: 5_000, returnMs: 30_000 },
};

export const SHOP: DeploymentDescription = {
  name: 'shop',
  ladder: ['restart', 'replace'],
  parts: {
    catalogue: { class: Catalogue },
    orders: { class: Orders },
    payment: { class: Payment, isReplaceable: true },
  },
  bindings: [
    { from: 'orders', port: 'catalogue', to: 'catalogue' },
    { from: 'orders', port: 'payment', to: 'payment' },
  ],
};

/** The code of every tab of the control room, real or simulated. */
export function startTab(ring: Tabring, zone: string, page: Page): Manager {
  const space = objects(ring, { classes: [Catalogue, Orders, Payment] });
  acceptTroubles(ring, page);
  return manage(ring, { space, zone, defaults: IMPATIENT });
}
