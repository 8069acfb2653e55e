export { openDocuments, type Documents } from './documents.ts';
export {
  TabringProvider,
  type EndReason,
  type ProviderEvents,
  type ProviderOptions,
} from './provider.ts';
export type { DocumentRow } from './rows.ts';
