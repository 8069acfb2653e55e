import { onDemand } from '../../support/on-demand.ts';

/** The pins. A tab needs them as soon as any tab has declared `files`. */
export const loadLedger = /* @__PURE__ */ onDemand(() => import('./ledger.ts'));
