import type { Environment } from '../../index.ts';
import { Checks } from '../../kit/checks.ts';
import {
  CollectionError,
  type Collection,
  type PartitionStore,
} from '../../services/collections/index.ts';
import type { DocumentRow } from './rows.ts';

/** What a ring and a client have in common. */
export interface DocumentStore extends PartitionStore {
  readonly environment: Environment;
  readonly status: string;
  readonly storagePrefix: string | null;
  /** The id of a client's device. */
  readonly device?: string;
  /** A ring has it. */
  snapshot?(): { readonly vault?: { readonly status: string } | null | undefined };
  on(type: 'statuschange', listener: () => void): () => void;
}

/** What the providers and the compactions of one `Documents` share. */
export interface Space {
  readonly store: DocumentStore;
  readonly rows: Collection<DocumentRow>;
  /** The store's environment, whose `reportError` calls the option `onError`. */
  readonly environment: Environment;
  /** The providers that are open, or are saving their last edits. */
  readonly providers: Set<{ destroy(): Promise<void> }>;
  /** What ends each open batch, with the name of its document. */
  readonly batches: Map<() => void, string>;
  /** The ids of the pending updates that this tab has merged last. */
  readonly merged: Set<string>;
  /** Fires when the documents are closed. */
  readonly closed: AbortSignal;
}

export const checks: Checks = /* @__PURE__ */ new Checks(CollectionError);

export function hasEnded({ status }: DocumentStore): boolean {
  return status === 'left' || status === 'closed';
}

export function checkDocumentName(name: string): string {
  return checks.text('the name of a document', name, 512);
}
