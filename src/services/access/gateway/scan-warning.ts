const scanned = new WeakSet<object>();

/** Once for each collection, because clients choose the fields that `hint` names. */
export function warnOfScan(
  context: { readonly name: string },
  rowCount: number,
  hint: string,
): void {
  if (scanned.has(context)) return;
  scanned.add(context);

  // oxlint-disable-next-line no-console -- The query succeeds, so it cannot carry the message.
  console.warn(
    `tabring: no index of ${context.name} serves a client's query, so the gateway filters the rows of its scope. That fails above ${rowCount} rows: ${hint}.`,
  );
}
