/*
 * Edits that a layer collects before it gives them to the outbox, such as the last keys of a shared text. A logout
 * counts only what the outbox has, so it saves them first.
 */

/** A registered symbol, because a layer may come from another bundle than its ring. */
const REGISTRY = Symbol.for('tabring/held-edits');

/** A ring or a client. Those with the same prefix share one outbox. */
export type EditOwner = { readonly storagePrefix?: string | null };

/** Resolves when the outbox has the edits, and rejects if it cannot take them. */
type Save = () => Promise<void>;

function registry(): Map<Save, EditOwner> {
  const scope = globalThis as { [REGISTRY]?: Map<Save, EditOwner> };
  return (scope[REGISTRY] ??= new Map());
}

/** Announces edits that are not in the outbox yet. Returns a function that ends this. */
export function holdEdits(owner: EditOwner, save: Save): () => void {
  registry().set(save, owner);
  return () => void registry().delete(save);
}

/** Saves the edits that this page holds for the outbox of `owner`. */
export async function saveHeldEdits(owner: EditOwner): Promise<void> {
  const isSame = (other: EditOwner): boolean =>
    other === owner || (!!owner.storagePrefix && other.storagePrefix === owner.storagePrefix);

  const held = [...registry()].filter(([, other]) => isSame(other));
  await Promise.all(held.map(([save]) => save()));
}
