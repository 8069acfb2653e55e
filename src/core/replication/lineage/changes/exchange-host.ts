import { isSameState } from './steps.ts';
import type { RegisterClient } from '../../content/register-client.ts';
import type { ItemWriter, ReplicaOut } from '../../replica-contract.ts';
import type { Commit, Exchanged, FoundItem, LineageExchange } from '../lineage-message.ts';
import { overKey, tagOf } from '../lineage-tag.ts';
import { all } from '../roll-call.ts';

/** Timeout for reads and writes in this network; shorter than the asking peer's own timeout. */
const TIMEOUT_MS = 5_000;

/** Exchanges processed at a time; further ones fail, and have to be sent again. */
const EXCHANGE_COUNT_MAX = 4;

/** Bytes of values in one answer; the rest has to be requested again. */
const ANSWER_BYTES_MAX = 512 * 1024;

/** Reads and commits in this network for a peer of one that merges into it. That peer makes all decisions. */
export class ExchangeHost {
  readonly #register: RegisterClient;
  readonly #write: ItemWriter;
  #openCount = 0;

  constructor(register: RegisterClient, write: ItemWriter) {
    this.#register = register;
    this.#write = write;
  }

  serve(
    { of, reads, commits }: LineageExchange,
    onDone: (answer: Exchanged) => void,
    out: ReplicaOut,
  ): void {
    const answer: Exchanged = { found: reads.map(() => null), written: commits.map(() => false) };
    if (this.#openCount >= EXCHANGE_COUNT_MAX) return onDone(answer);
    this.#openCount += 1;
    const deadlineMs = out.now + TIMEOUT_MS;
    const writer = tagOf(of, { counter: 1, writer: of.id, incarnation: 0 });
    let bytes = 0;
    const reading = reads.map((key, at) => (go: () => void) => {
      this.#read(key, out, found => {
        const isFirst = bytes === 0;
        bytes += found?.value?.length ?? 0;
        if (isFirst || bytes <= ANSWER_BYTES_MAX || !found?.value) answer.found[at] = found;
        go();
      });
    });
    const writing = commits.map((commit, at) => (go: () => void) => {
      this.#withBases(commit, out, based => {
        const onWritten = (isWritten: boolean): void => {
          answer.written[at] = isWritten;
          go();
        };
        if (!based?.[0]) return onWritten(based !== null);
        const items = based.map(item => ({ ...item, ...(item.value !== undefined && { writer }) }));
        this.#write(items, deadlineMs, result => onWritten(result === 'written'));
      });
    });
    const end = (): void => {
      this.#openCount -= 1;
      onDone(answer);
    };
    if (commits.length === 0) return all(reading, end);
    // A late repetition would leave half of a row's change behind, after its collection has applied the whole.
    this.#read(overKey(of), out, over =>
      all(over?.value === null ? [...reading, ...writing] : [], end),
    );
  }

  /** Reads the items that replace any value, and leaves out those that have theirs. Null if one cannot be read. */
  #withBases(
    commit: Commit,
    out: ReplicaOut,
    onBased: (items: Parameters<ItemWriter>[0] | null) => void,
  ): void {
    const based: Parameters<ItemWriter>[0][number][] = [];
    let hasFailed = false;
    const reads = commit.map(({ key, value, read }) => (go: () => void) => {
      if (read) based.push({ key, value, ...read });
      if (read) return go();
      this.#read(key, out, found => {
        hasFailed ||= !found;
        const isDue = found && !isSameState(found.value, value ?? null);
        if (isDue) based.push({ key, value, base: found.base, wasAbsent: found.value === null });
        go();
      });
    });
    all(reads, () => onBased(hasFailed ? null : based));
  }

  #read(key: string, out: ReplicaOut, onFound: (found: FoundItem | null) => void): void {
    this.#register.get(
      key,
      TIMEOUT_MS,
      result => {
        if (result.type !== 'value') return onFound(null);
        onFound({
          value: result.value,
          base: result.base,
          isUnknown: result.unknown !== undefined,
        });
      },
      out,
    );
  }
}
