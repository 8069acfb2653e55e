// Exported here for pages that load only this file.
export { Tabring } from '../api/tabring.ts';
export { CodedError, TabringError } from '../core/kernel/errors.ts';
export { isRetryable } from '../core/kernel/retry.ts';
// `<tab-ring>` first: elements inside it ask for their ring as soon as they are defined.
export { TabRing } from './tab-ring/tab-ring.ts';
export { RingReadyEvent } from './tab-ring/ring-ready-event.ts';
export { RingErrorEvent } from './tab-ring/ring-error-event.ts';
export { RingView } from './ring-view/ring-view.ts';
export type { OverviewPeer, RingOverview, RingSource } from './ring-overview/ring-source.ts';
export { PeerSelectEvent } from './ring-view/peer-select-event.ts';
export { RingStore } from './ring-store/ring-store.ts';
export { KeySelectEvent } from './ring-store/key-select-event.ts';
export { KeysChangeEvent } from './ring-store/keys-change-event.ts';
export { RingLog, type TraceSource } from './ring-log/ring-log.ts';
export { RingTransaction } from './ring-transaction/ring-transaction.ts';
export type { TransactionSource } from './ring-transaction/transaction-source.ts';
export { RingStatusElement } from './ring-status/ring-status.ts';
export type { DescribeConflict } from './ring-status/conflict-title.ts';
export { ringContext } from './shared/context.ts';
// For elements of layers and applications that look and behave like these.
export { customElement } from './shared/custom-element.ts';
export { RingController } from './shared/ring-controller.ts';
export { controls, theme } from './shared/theme.ts';
export { explainError, type ErrorText } from './shared/error-text.ts';
export { englishTexts } from './texts/english.ts';
export { setTexts, type ElementText, type Texts } from './texts/tables.ts';
export { peerColour, peerName } from './shared/names.ts';
export type { ReactProps } from './react-props.ts';
export type { ReactElements } from './react.ts';
export type { VueElements } from './vue.ts';
