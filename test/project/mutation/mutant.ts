/** A deliberate defect: a passage of the source that is replaced by a wrong one. */
export type Mutant = {
  /** Lower-case words with hyphens; unique among all areas. */
  readonly name: string;
  /** From the root of the repository, with `/`. */
  readonly file: string;
  /** The exact text that is there; it must be found once, and once only. */
  readonly source: string;
  readonly replacement: string;
  /** What goes wrong with it. */
  readonly why: string;
};

/** Mutants of one part of the source, and the tests that must catch them. */
export type Area = {
  readonly name: string;
  /** Test files that need no page, from the root. They are searched for a mutant's catcher. */
  readonly tests: readonly string[];
  readonly mutants: readonly Mutant[];
};

type Change = Omit<Mutant, 'name' | 'file'>;

/** Lists mutants that are given by file, and within a file by name. */
export function mutantsOf(byFile: Record<string, Record<string, Change>>): Mutant[] {
  return Object.entries(byFile).flatMap(([file, byName]) =>
    Object.entries(byName).map(([name, change]) => ({ name, file, ...change })),
  );
}

/** `text` with the defect in it. Throws `Error` unless the mutant's source is there exactly once. */
export function mutate(mutant: Mutant, text: string): string {
  const count = text.split(mutant.source).length - 1;
  if (count !== 1) {
    throw new Error(`${mutant.name}: its source is ${count} times in ${mutant.file}, not once`);
  }
  return text.replace(mutant.source, () => mutant.replacement);
}
