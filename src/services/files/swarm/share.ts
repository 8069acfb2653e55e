import type { PeerId } from '../../../index.ts';
import type { FileId } from '../types.ts';
import type { Context } from './context.ts';
import { Download, type DownloadPorts, type Wishes } from './download.ts';
import { Handouts } from './handouts.ts';
import { LocalCopy } from './local-copy.ts';
import type { Neighbour } from './neighbour.ts';
import type { Neighbours } from './neighbours.ts';
import type { Window } from './picker.ts';
import { Upload, type UploadPorts } from './upload.ts';

/** One call's interest in a file. */
export interface Demand {
  readonly window: Window;
  readonly isRepair: boolean;
  /** Called when the copy has changed, when a source has been lost, and with every tick. */
  check(): void;
}

export interface SharePorts {
  readonly context: Context;
  readonly neighbours: Neighbours;
  refer(id: FileId, peer: PeerId): string[];
}

/** One file that is in use in this tab: its copy, the calls that want it, and the peers that it goes to and comes from. */
export class Share {
  readonly copy: LocalCopy;
  readonly download: Download;
  readonly ports: DownloadPorts;
  readonly #demands = new Set<Demand>();
  readonly #uploading: UploadPorts;

  constructor(id: FileId, ports: SharePorts) {
    const { context, neighbours } = ports;
    this.copy = new LocalCopy(id, context, changed => this.#onChange(changed));
    const common = { context, neighbours, copy: this.copy };
    this.ports = { ...common, wishes: () => this.#wishes(), onLoss: () => this.#checkDemands() };
    this.download = new Download(this.ports);
    this.#uploading = {
      ...common,
      uploads: new Set(),
      handouts: new Handouts(),
      refer: peer => ports.refer(id, peer),
      onReader: peer => this.download.meet(peer),
    };
  }

  get isInUse(): boolean {
    return this.#demands.size + this.#uploading.uploads.size + this.copy.unwrittenCount > 0;
  }

  /** Returns a function that withdraws the demand. */
  add(demand: Demand): () => void {
    this.#demands.add(demand);
    return () => {
      if (this.#demands.delete(demand)) this.download.update();
    };
  }

  /** Whether the manifest or a piece of the window is missing. */
  lacks({ from, to }: Window): boolean {
    const { manifest, pieces } = this.copy;
    if (!manifest) return true;
    if (pieces.isFull) return false;
    for (let index = from; index < to; index++) if (!pieces.has(index)) return true;
    return false;
  }

  serve(neighbour: Neighbour, isRepair: boolean): void {
    new Upload(neighbour, isRepair, this.#uploading).start();
  }

  tick(nowMs: number): void {
    for (const upload of this.#uploading.uploads) upload.tick(nowMs);
    this.download.tick(nowMs);
    this.#checkDemands();
  }

  #wishes(): Wishes {
    const demands = [...this.#demands];
    return {
      isWanting: demands.some(({ window }) => this.lacks(window)),
      windows: demands.map(({ window }) => window),
      isRepair: demands.every(({ isRepair }) => isRepair),
    };
  }

  #onChange(changed: readonly number[]): void {
    for (const upload of this.#uploading.uploads) upload.announce(changed);
    this.#checkDemands();
    this.download.update();
  }

  #checkDemands(): void {
    for (const demand of this.#demands) demand.check();
  }
}
