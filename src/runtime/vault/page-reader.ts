import type { FirstCopy } from '../../core/peer/first-copy.ts';
import { firstNeeded } from '../first-rows.ts';
import { LogMemory } from './copy/log-memory.ts';
import { PageShelf } from './copy/page-shelf.ts';
import { readFirstCopy, type ReaderOptions, type ReaderSite } from './first-reader.ts';
import { connectorOf } from './page-socket.ts';

type PageReaderOptions = ReaderOptions &
  Omit<ReaderSite, 'memory' | 'connect'> & {
    readonly signaling: string;
    readonly storagePrefix: string;
  };

/** `readFirstCopy` in a page. The code that shows the rows travels during its round trips. */
export async function readInPage(options: PageReaderOptions): Promise<FirstCopy | null> {
  const { signaling, network, storagePrefix, signal } = options;
  if (signal.aborted) return null;

  // The network may be about to be forgotten, so nothing is stored once the signal has fired.
  const ended = new AbortController();
  const over = AbortSignal.any([signal, ended.signal]);
  const memory = new LogMemory(options, new PageShelf(storagePrefix, over));
  const site = { ...options, memory, connect: connectorOf(signaling, network) };

  const reading = readFirstCopy(site, options).finally(() => ended.abort());
  const code = Promise.allSettled(Array.from(firstNeeded, load => load())); // Its users report a failure.
  const copy = await reading;

  // The session begins next, and its code would compete for the line.
  if (copy) await code;
  return copy;
}
