import type { Data } from './data.ts';

const MARK = 'has samples';
const CARDS = [
  ['To do', 'Open this board in another tab'],
  ['To do', 'Drag this card to Doing'],
  ['Doing', 'Delete a card, then undo it'],
  ['Done', 'Start a board without a server'],
] as const;

/** Fills an empty board once. The mark keeps the cards from returning after they are deleted. */
export async function addSampleCards({ ring, cards }: Data): Promise<void> {
  // This read also works offline, from the local copy.
  const { rows } = await cards.where({}).page({ size: 1 });
  if (rows.length > 0) return;
  await ring.transaction(async tx => {
    if (await tx.get(MARK)) return;
    tx.put(MARK, true);
    for (const [i, [list, title]] of CARDS.entries()) {
      await cards.in(tx).insert({ id: `sample-${i}`, list, place: `a${i}`, title });
    }
  });
}
