import { openFiles } from '../../../../src/services/files/index.ts';
import * as snapshots from '../../../../src/snapshots/index.ts';
// oxlint-disable-next-line import/no-unassigned-import -- It joins.
import './ring.ts';

/** The ring page, with snapshots. */
declare global {
  interface Window {
    snapshots: typeof snapshots;
    filesOfRing(): ReturnType<typeof openFiles>;
    /** The reasons of the ring's `lineagechange` events. */
    reasons: unknown[];
    isRetired?: boolean;
  }
}

window.snapshots = snapshots;
window.filesOfRing = () => openFiles(window.ring!, { confirmClose: false });
window.reasons = [];
window.ring?.on('lineagechange', ({ reason }) => window.reasons.push(reason));
window.ring?.on(
  'problem',
  ({ error }) =>
    (window.isRetired ||= error.code === 'store-retired' && error.cause === 'restored'),
);
