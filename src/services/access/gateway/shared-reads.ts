import { unlessAborted } from '../../../kit/waiting.ts';
import type { Answer } from '../protocol/frames.ts';
import { Rounds } from '../rounds.ts';
import { Shared } from './source.ts';

/** So a read beside one equal read does not wait. */
const RUNNING_COUNT_MAX = 2;

/** The part of a `Caller` that a shared read uses. */
interface Reader {
  readonly signal: AbortSignal;
  inTurn<T>(read: () => Promise<T>): Promise<T>;
}

type Read = (signal: AbortSignal) => Promise<Answer>;

/** Lets equal reads of all links share a reading of the ring, which begins after the last of them. */
export class SharedReads {
  readonly #open = new Shared<SharedRead>();

  async read(name: string, reader: Reader, read: Read): Promise<Answer> {
    const { value, release } = this.#open.take(name, () => new SharedRead(read));
    value.readers.push(reader);
    try {
      return await unlessAborted(value.rounds.next(), reader.signal, reason => reason);
    } finally {
      value.readers.splice(value.readers.indexOf(reader), 1);
      release();
    }
  }
}

class SharedRead {
  readonly readers: Reader[] = [];
  readonly rounds = new Rounds(() => this.#run(), RUNNING_COUNT_MAX);
  readonly #read: Read;
  readonly #lifetime = new AbortController();

  constructor(read: Read) {
    this.#read = read;
  }

  stop(): void {
    this.#lifetime.abort();
  }

  /** It takes the turn of one reader, and that of another if the link closes meanwhile. */
  async #run(): Promise<Answer> {
    for (;;) {
      const reader = this.readers.find(({ signal }) => !signal.aborted);
      if (!reader) return { items: [], value: null };
      try {
        return await reader.inTurn(() => this.#read(this.#lifetime.signal));
      } catch (error) {
        if (!reader.signal.aborted) throw error;
      }
    }
  }
}
