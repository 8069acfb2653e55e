import * as Y from 'yjs';
import {
  openDocuments,
  TabringProvider,
  type Documents,
  type ProviderOptions,
} from '../../../src/apps/yjs/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';

export const JOIN = { network: 'texts', role: 'member' } as const;

/** Time for a batch, its commit, and two rounds of compaction. */
export const SETTLE_MS = 15_000;

export type Store = Parameters<typeof openDocuments>[0];

export const textOf = ({ doc }: { doc: Y.Doc }): string => doc.getText().toJSON();

export const append = ({ doc }: { doc: Y.Doc }, text: string): void =>
  doc.getText().insert(doc.getText().length, text);

/** A simulation with the documents `notes`. */
export class Writers {
  readonly sim: Simulation;
  /** The background errors that the test has not taken. */
  readonly errors: unknown[] = [];
  readonly #docs: Y.Doc[] = [];

  constructor(seed: number) {
    this.sim = new Simulation({ seed, slotCount: 4, hasCodec: false });
  }

  documents(store: Store): Documents {
    return openDocuments(store, 'notes', { onError: error => void this.errors.push(error) });
  }

  /** Yjs draws its client ids from `crypto`, and a seed must repeat its run. */
  newDoc(options: { gc?: boolean } = {}): Y.Doc {
    const doc = new Y.Doc(options);
    doc.clientID = 3_000_000_000 + this.#docs.push(doc);
    return doc;
  }

  open(store: Store, name = 'a', doc = this.newDoc(), options?: ProviderOptions): TabringProvider {
    return new TabringProvider(this.documents(store), name, doc, options);
  }

  async synced(...values: Parameters<Writers['open']>): Promise<TabringProvider> {
    const provider = this.open(...values);
    await provider.ready();
    return provider;
  }

  /** The text that a new `Y.Doc` gets. */
  async read(store: Store, name = 'a'): Promise<string> {
    const provider = await this.synced(store, name);
    await provider.destroy();
    return textOf(provider);
  }

  rows(ring: Tabring, document = 'a') {
    return this.documents(ring).collection.where({ document }).all({ consistency: 'linearizable' });
  }

  /** An `Awareness` has a real timer, which would keep the process alive. */
  end(): void {
    for (const doc of this.#docs) doc.destroy();
  }
}

/** Runs a test with a first peer that keeps its majority alone. */
export function withWriters(test: (writers: Writers, home: Tabring) => Promise<void>, seed = 1) {
  return async (): Promise<void> => {
    const writers = new Writers(seed);
    const run = async (): Promise<void> => {
      await test(writers, await writers.sim.join({ ...JOIN, role: 'always-on' }));
      if (writers.errors.length > 0) throw writers.errors[0];
    };
    await writers.sim.drive(run, { withinMs: 36_000_000 }).finally(() => writers.end());
  };
}
