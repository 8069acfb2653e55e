import { isLong } from '../../../support/scale.ts';

/**
 * The query for tests that keep many demo tabs busy. The demo's own choice, WebRTC, costs more processor time than
 * local links, so only the long form uses it.
 */
export const BUSY_LINKS = isLong ? 'links=fallback' : 'links=always';
