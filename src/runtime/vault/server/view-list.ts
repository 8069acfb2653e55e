import { EPOCH_CHARS } from '../view-protocol.ts';
import type { StoredFiles } from './stored-log.ts';
import { MARKER, viewPrefixOf } from './stored-view.ts';

/**
 * The addresses of the views that have one label, so that members find a link whose keys they have lost. Each address is
 * the name of a piece, which exists from before the view's first publication until after its withdrawal.
 */
export class ViewList {
  readonly #files: StoredFiles;
  readonly #epoch: string;
  readonly #prefix: string;

  /** `address` is any address of the present epoch. */
  constructor(files: StoredFiles, address: string, label: string) {
    this.#files = files;
    this.#epoch = address.slice(0, EPOCH_CHARS);
    this.#prefix = viewPrefixOf(this.#epoch + label);
  }

  async addresses(): Promise<string[]> {
    const names = await this.#files.list(this.#prefix, '');
    return names.map(name => this.#epoch + name.slice(this.#prefix.length));
  }

  /** The pieces that must be stored before a view at this address. */
  async piecesFor(address: string): Promise<[string, Uint8Array][]> {
    const name = this.#nameOf(address);
    return (await this.#files.get(name)) ? [] : [[name, MARKER]];
  }

  remove(address: string): Promise<void> {
    return this.#files.delete([this.#nameOf(address)]);
  }

  #nameOf(address: string): string {
    return this.#prefix + address.slice(EPOCH_CHARS);
  }
}
