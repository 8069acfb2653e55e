import type { Environment } from '../../../../index.ts';
import type { PartitionStore } from '../../support/store.ts';

/* How a page hears of what happens in its outbox. It can say so before the engine's code is loaded. */

/** The environments that have the latest `onError` of `outbox`. */
export const reporters = /* @__PURE__ */ new WeakMap<PartitionStore, Environment>();

/** The number of the application's listeners of each outbox. */
export const observerCounts = /* @__PURE__ */ new WeakMap<PartitionStore, number>();
