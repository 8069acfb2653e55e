import { IndexedDbStore } from '../../../../src/runtime/store/indexeddb-store.ts';
import { claimStore } from '../../../../src/runtime/store/store-claims.ts';

/** A page that can claim stores as a joining tab does, and joins nothing. */
declare global {
  interface Window {
    claimStore: typeof claimStore;
    IndexedDbStore: typeof IndexedDbStore;
  }
}

window.claimStore = claimStore;
window.IndexedDbStore = IndexedDbStore;
