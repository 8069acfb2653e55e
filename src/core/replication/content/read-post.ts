import { pushTo, type PeerId } from '../../kernel/machine.ts';
import type { From } from '../../routing/router.ts';
import { ContentServer } from './content-server.ts';
import { OwnerPost } from '../views/owner-post.ts';
import type { Cell } from '../views/placement.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import {
  READS_MAX,
  type ReplicaRead,
  type ReplicaReadMany,
  type ReplicaReadManyOk,
  type ReplicaRequest,
  type ReplicaRouted,
} from '../replica-message.ts';
import { answer, viewKey, type ReplicaParts } from '../replica-parts.ts';

type OnAnswer = (answer: ReplicaRouted | null) => void;

type Asked = {
  readonly read: ReplicaRead;
  readonly near: Cell;
  readonly timeoutMs: number;
  readonly onAnswer: OnAnswer;
};

/**
 * Combines reads that start together into one message to each owner. Keys that an owner cannot answer at once, because
 * they are being written, are requested separately: that request waits at the owner.
 */
export class ReadPost extends OwnerPost<ReplicaRequest, ReplicaRouted> {
  #asked: Map<PeerId, Asked[]> | null = null;

  /** Calls `begin`, and sends the reads made in it afterwards, combined. */
  together(begin: () => void): void {
    const asked = new Map<PeerId, Asked[]>();
    this.#asked = asked;
    begin();
    this.#asked = null;
    for (const [owner, reads] of asked) {
      for (let from = 0; from < reads.length; from += READS_MAX) {
        this.#askMany(owner, reads.slice(from, from + READS_MAX));
      }
    }
  }

  override ask(
    owner: PeerId,
    near: Cell,
    payload: ReplicaRequest,
    timeoutMs: number,
    onAnswer: OnAnswer,
    onUnknown?: () => void,
  ): void {
    if (!this.#asked || payload.type !== 'replica.read') {
      return super.ask(owner, near, payload, timeoutMs, onAnswer, onUnknown);
    }
    pushTo(this.#asked, owner, { read: payload, near, timeoutMs, onAnswer });
  }

  #askMany(owner: PeerId, reads: readonly Asked[]): void {
    const [first] = reads;
    if (!first) return;
    if (reads.length === 1) {
      return super.ask(owner, first.near, first.read, first.timeoutMs, first.onAnswer);
    }
    const groups = new Map<string, { asked: Asked[]; group: ReplicaReadMany['groups'][number] }>();
    for (const one of reads) {
      const { key, view, replicas, valueBytesMax } = one.read;
      const name = `${viewKey(view)} ${replicas.join()} ${valueBytesMax}`;
      const same = groups.get(name) ?? {
        asked: [],
        group: { view, replicas, valueBytesMax, keys: [] },
      };
      same.asked.push(one);
      same.group.keys.push(key);
      groups.set(name, same);
    }
    const all = [...groups.values()];
    const message: ReplicaReadMany = {
      type: 'replica.readMany',
      groups: all.map(({ group }) => group),
    };
    super.ask(owner, first.near, message, first.timeoutMs, reply => {
      const answers = reply?.type === 'replica.readManyOk' ? reply.answers : null;
      const asked = all.flatMap(group => group.asked);
      // An answer with a newer view leads to new reads at once, which are combined, too.
      this.together(() => {
        asked.forEach(({ read, near, timeoutMs, onAnswer }, i) => {
          const found = answers?.[i] ?? null;
          if (found || !answers) onAnswer(found);
          else super.ask(owner, near, read, timeoutMs, onAnswer);
        });
      });
    });
  }
}

/** Answers combined reads. */
export class ManyReader {
  readonly #parts: ReplicaParts;
  readonly #content: ContentServer;
  #answer: ReplicaReadManyOk['answers'][number] = null;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    const router = {
      ...parts.router,
      answer: ({ payload }: { readonly payload: ReplicaRouted }) => {
        const isFit = payload.type === 'replica.readOk' || payload.type === 'replica.no';
        if (isFit) this.#answer = payload;
      },
    };
    this.#content = new ContentServer({ ...parts, router });
  }

  onReadMany({ groups }: ReplicaReadMany, from: From, out: ReplicaOut): void {
    const { items, values, locks, config, router } = this.#parts;
    const answers: ReplicaReadManyOk['answers'] = [];
    let bytes = 0;
    for (const { keys, ...group } of groups) {
      for (const key of keys) {
        this.#answer = null;
        const value = items.get(key)?.value;
        const isAway = values.isAway(value) && (value?.length ?? 0) <= group.valueBytesMax;
        const isNow = !isAway && !locks.isWriteLocked(key) && bytes < config.portionBytes;
        if (isNow) this.#content.onRead({ type: 'replica.read', key, ...group }, from, out);
        answers.push(this.#answer);
        bytes += valueBytes(this.#answer);
      }
    }
    answer(router, from, { type: 'replica.readManyOk', answers });
  }
}

function valueBytes(found: ReplicaReadManyOk['answers'][number]): number {
  return found?.type === 'replica.readOk' ? (found.value?.length ?? 0) : 0;
}
