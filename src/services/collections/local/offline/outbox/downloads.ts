import { within } from '../../../support/waiting.ts';
import type { Copy } from '../copy/copy.ts';
import { RingCopy } from '../copy/ring-copy.ts';
import { isTransient } from '../disk/failures.ts';
import type { SavedAction } from '../disk/records.ts';
import type { Round, Sender, SenderPorts } from './sender.ts';

/** While a copy arrives, the outbox is looked at this often. */
const LOOK_MS = 250;

/** Returns the actions that it has committed. After `until`, it no longer waits for their files. */
export type Send = (
  pending: readonly SavedAction[],
  until?: Promise<unknown>,
) => Promise<readonly SavedAction[]>;

interface Sending {
  readonly round: Round;
  /** The actions that the round has committed. Further ones are added. */
  readonly sent: SavedAction[];
  /** Null if sending has failed in this round. */
  readonly send: Send | null;
}

/** Keeps sending the outbox while rows arrive, which may take minutes. A rejection has to be settled first. */
export class Downloads {
  readonly #ports: SenderPorts;
  readonly #sender: Sender;
  /** A peer's reading that may take long. It outlasts a round that fails, and the next one waits for it. */
  #reading: Promise<void> | undefined;

  constructor(ports: SenderPorts, sender: Sender) {
    this.#ports = ports;
    this.#sender = sender;
  }

  /** Brings a peer's copies up to date, unless they follow the ring already. The round then reads what is left. */
  async read(copies: readonly Copy[], isOnline: boolean, sending: Sending): Promise<void> {
    const rings = copies.map(({ ring }) => ring);
    if (isOnline && rings.every(({ isRead }) => isRead) && !this.#reading) return;
    const countBefore = this.#reading ? 0 : sending.sent.length;
    const reading = (this.#reading ??= RingCopy.read(rings).finally(() => {
      this.#reading = undefined;
    }));
    const ended = reading.catch(() => {}); // It is awaited below, unless the round fails before.
    await this.sendDuring(ended, sending);
    await ended;
    if (sending.sent.length === countBefore) return reading;

    // The reading may have looked for the rows of these actions before their commit.
    for (const ring of rings) ring.suspect();

    // It may also have failed in an outage that the commit has outlasted. A failed round would pause, and send again.
    await reading.catch((error: unknown) => {
      if (!isTransient(error)) throw error;
      return this.read(copies, /* isOnline */ false, sending);
    });
  }

  async sendDuring(arrival: Promise<unknown>, { round, sent, send }: Sending): Promise<void> {
    const { catalog, environment, mirror } = this.#ports;
    const { meta, signal } = round;
    const lastOf = (): number => sent.at(-1)?.position ?? 0;
    const pending = (): SavedAction[] =>
      mirror.actions.filter(({ position }) => position > lastOf());
    if (!send || (await within(environment, arrival, LOOK_MS, signal))) return;
    if (meta.tried > Math.max(meta.settled, lastOf())) {
      // An earlier round may have committed actions, and lost its link before their rows arrived.
      const receipts = await this.#sender.receipts(meta, signal);
      for (const action of pending()) {
        const isCommitted = receipts.verdictOf(action, meta.doubted) === 'committed';
        // A page that does not know the action may not have the collections that it has written.
        if (!isCommitted || !this.#sender.knows(action, meta)) break;
        sent.push(action);
      }
      for (const { ring } of catalog.copies) ring.suspect();
    }
    do {
      const actions = pending();
      // The page learns of earlier commits only when the round ends, so an upload must not prolong it.
      const until = sent.length > 0 ? arrival : undefined;
      const committed = actions.length > 0 ? await send(actions, until) : null;
      if (committed?.length === 0) break;
      sent.push(...(committed ?? []));
    } while (!(await within(environment, arrival, pending().length > 0 ? 0 : LOOK_MS, signal)));
  }
}
