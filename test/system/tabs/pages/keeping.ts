import {
  FilesError,
  openFiles,
  type Files,
  type FilesOptions,
} from '../../../../src/services/files/index.ts';
import { Tabring, type JoinOptions } from '../../../../src/index.ts';

/** A page whose test joins a network and opens its files. */
class KeepingPage {
  ring!: Tabring;
  files!: Files;

  async join(options: JoinOptions): Promise<void> {
    this.ring = await Tabring.join(options);
  }

  /** Opens the files, or opens them again with other options. */
  async open(options: FilesOptions): Promise<void> {
    await (this.files as Files | undefined)?.close();
    this.files = await openFiles(this.ring, options);
  }

  /** Bytes that depend only on the size. */
  sample(size: number): Uint8Array<ArrayBuffer> {
    return Uint8Array.from({ length: size }, (_, i) => Math.imul(i + size, 0x9e3779b1) >>> 24);
  }

  /** Whether the file is the sample of this size. */
  async isSample(id: string, size: number): Promise<boolean> {
    const bytes = new Uint8Array(await (await this.files.blob(id)).arrayBuffer());
    return bytes.length === size && this.sample(size).every((byte, i) => byte === bytes[i]);
  }

  /** The code and message of the `FilesError` with which the call rejects. */
  async failure(call: Promise<unknown>): Promise<string> {
    try {
      await call;
      return 'no failure';
    } catch (error) {
      if (error instanceof FilesError) return `${error.code}: ${error.message}`;
      throw error;
    }
  }
}

declare global {
  const keeping: KeepingPage;
}

Object.assign(window, { keeping: new KeepingPage() });
