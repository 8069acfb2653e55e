/** A write of a value that no other write has, or a deletion. `epoch` names the last restore before it, by its time. */
export type Write = {
  readonly key: string;
  readonly value: string | null;
  readonly epoch: number;
  /** The value that its transaction has read. */
  saw: string | null;
  /** It was confirmed. Otherwise it may have committed or not. */
  isSure: boolean;
};

/** `values` are those of its snapshot. `isSure`: the restorer's `join` has resolved. */
export type Restore = { readonly epoch: number; readonly values: string[]; isSure: boolean };

/** What a tab reads. `values` has those of the data, which are `stored`, and those of the conflicts. */
export type Findings = {
  readonly epoch: number;
  readonly stored: readonly string[];
  readonly values: string[];
  readonly listedKeys: readonly string[];
};

/**
 * Each value of the last restore, and each that was confirmed after it, must be in the data, listed, or overwritten by a
 * transaction that has read it. An overwritten value must not be back in the data, unless its key is listed.
 */
export function checkMishaps(
  writes: readonly Write[],
  restores: readonly Restore[],
  { epoch, stored, values, listedKeys }: Findings,
): string[] {
  const current = writes.filter(write => write.epoch === epoch);
  const due = [
    ...(restores.find(restore => restore.epoch === epoch)?.values ?? []),
    ...current.flatMap(({ value, isSure }) => (isSure && value !== null ? value : [])),
  ];
  const lost = due.filter(
    value => !values.includes(value) && !current.some(({ saw }) => saw === value),
  );
  const undone = current.filter(
    ({ key, saw, isSure }) => isSure && saw && stored.includes(saw) && !listedKeys.includes(key),
  );
  const dropped = restores.filter(restore => restore.isSure && restore.epoch > epoch);
  return [
    ...lost.map(value => `the value "${value}" has vanished`),
    ...undone.map(({ key, saw }) => `${key} is back at "${saw}", and not listed`),
    ...dropped.map(restore => `the restore of ${restore.epoch} is undone`),
  ];
}
