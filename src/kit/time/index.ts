/*
 * `tabring/time`: the time that the tabs of a ring share.
 */

export { sharedTime, type SharedTime } from './shared-time.ts';
