import { refTo, RingObject, type Activation, type Ref, type Space } from 'tabring/objects';

/** The way of a voucher. Each stage has a desk. */
export const STAGES = ['employee', 'manager', 'payment', 'archive'] as const;

export type Stage = (typeof STAGES)[number];

/** What a desk needs to know of a voucher. */
export interface Paper {
  readonly state: { stage: Stage | null };
}

/** The archive lists only the latest vouchers. Older ones are still found by their number. */
const ARCHIVE_COUNT = 4;

/** A tray of vouchers. The tab that hosts the desk works at it. */
export class Desk extends RingObject<{ tray: Ref<Paper>[] }> {
  static type = 'vouchers.desk';
  static create = () => ({ tray: [] });

  receive(voucher: Ref<Paper>): void {
    const { tray } = this.state;
    tray.push(voucher);
    if (this.ref.name === 'archive' && tray.length > ARCHIVE_COUNT) tray.shift();
  }

  release({ name }: Ref<Paper>): void {
    this.state.tray = this.state.tray.filter(voucher => voucher.name !== name);
  }

  /** Runs in the host, and makes the desk a standing object: when its tab ends, another tab takes over. */
  activate({ space, signal }: Activation): void {
    const { ref } = this;
    const stop = space.watch<Desk>(ref, {
      change: ({ state }) => {
        // A voucher that could not be moved still works where it is. The next change tries again.
        fetchAll(space, ref.name, state.tray).catch(console.warn);
      },
    });
    signal.addEventListener('abort', stop);
  }
}

export function deskOf(stage: Stage): Ref<Desk> {
  return refTo(Desk, stage);
}

/** Moves the vouchers of a tray to this tab. */
async function fetchAll(space: Space, stage: string, tray: readonly Ref<Paper>[]): Promise<void> {
  const here = space.ring.id;
  const fetchOne = async (voucher: Ref<Paper>): Promise<void> => {
    // The tray follows by posts, so the voucher may already be at its next desk.
    const { state, host } = await space.inspect(voucher);
    if (state.stage === stage && host !== here) await space.move(voucher, here);
  };
  await Promise.all(tray.map(fetchOne));
}
