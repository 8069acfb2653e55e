// What an application shows its users, without the elements that inspect a ring.
// `<tab-ring>` first: elements inside it ask for their ring as soon as they are defined.
export { TabRing } from './tab-ring/tab-ring.ts';
export { RingStatusElement } from './ring-status/ring-status.ts';
export { RingController } from './shared/ring-controller.ts';
export { setTexts } from './texts/tables.ts';
