/** One line of the table. */
export interface Row {
  readonly line: string;
  readonly off: string;
  readonly on: string;
  readonly target: string;
  readonly isMet: boolean;
}

export const times = (ratio: number): string => `${ratio.toFixed(2)} ×`;

/** A line whose target is a ratio of two figures. */
export function ratioRow(
  line: string,
  figures: { readonly off: number; readonly on: number; readonly ratioMax: number },
  format: (value: number) => string,
): Row {
  const { off, on, ratioMax } = figures;
  return {
    line,
    off: format(off),
    on: `${format(on)} (${times(on / off)})`,
    target: `≤ ${ratioMax} × off`,
    isMet: on <= ratioMax * off,
  };
}
