import { parseArgs, type ParseArgsConfig } from 'node:util';

/** Invalid arguments: the command prints the message and its usage, and exits with code 2. */
export class UsageError extends Error {}

/** Like `parseArgs`, but throws `UsageError`. */
export function parseArguments<T extends ParseArgsConfig>(
  config: T,
): ReturnType<typeof parseArgs<T>> {
  try {
    return parseArgs(config);
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** Runs a command. For a `UsageError` it prints the message and the usage, and sets the exit code 2. */
export async function runCommand(usage: string, main: () => Promise<void>): Promise<void> {
  try {
    await main();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`${error.message}\n\n${usage}`);
    process.exitCode = 2;
  }
}

type Range = readonly [least: number, most: number];

export function integer(name: string, text: string | undefined, [least, most]: Range) {
  if (text === undefined) return null;
  // Number('') is 0.
  const value = text.trim() === '' ? NaN : Number(text);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  // A positional argument has a name in capitals.
  const shown = name === name.toUpperCase() ? name : `--${name}`;
  throw new UsageError(`${shown} must be an integer from ${least} to ${most}, got '${text}'`);
}

/** Parses a comma-separated list into ascending, distinct integers. */
export function integers(name: string, text: string | undefined, range: Range): number[] | null {
  if (text === undefined) return null;
  const numbers = text.split(',').map(part => integer(name, part, range) ?? 0);
  return [...new Set(numbers)].sort((a, b) => a - b);
}

/** The entry that an argument names. `what` is the argument's name in the usage. */
export function named<T>(what: string, table: Readonly<Record<string, T>>, name: string): T {
  if (Object.hasOwn(table, name)) return table[name] as T;
  throw new UsageError(`${what} must be one of ${Object.keys(table).join(', ')}, got '${name}'`);
}

/** The items that `--only` names; all of them without it. */
export function chosen<T extends string>(
  all: readonly T[],
  only: string | undefined,
): readonly T[] {
  if (only === undefined) return all;
  const names = only.split(',');
  const unknown = names.find(name => !all.some(known => known === name));
  if (unknown !== undefined) {
    throw new UsageError(
      `--only must be a comma-separated list of ${all.join()}, got '${unknown}'`,
    );
  }
  return all.filter(name => names.includes(name));
}
