import type { ToolBrowser } from '../tool-tab.ts';

/** What differs between the installed package and a clone of the repository. */
export interface Installation {
  /** The folder that holds `member-data` by default. */
  readonly home: string;
  /** Resolves to the folder with the built files of `page/`. */
  pageFolder(): Promise<string>;
  /** Resolves to the path of the browser. `report` takes lines about the search. */
  findChromium(report: (line: string) => void): Promise<string>;
}

export type Context = {
  readonly installation: Installation;
  /** Fires when the process is asked to stop. */
  readonly signal: AbortSignal;
};

export interface Subcommand {
  readonly usage: string;
  /** Rejects with `CommandError` for a failure that has an exit code of its own. */
  run(args: string[], context: Context): Promise<void>;
}

/** Finds the browser for a subcommand. It prints nothing, because scripts read the output. */
export async function browserOf(
  { installation, signal }: Context,
  flags: readonly string[] = [],
): Promise<ToolBrowser> {
  const [executable, pageFolder] = await Promise.all([
    installation.findChromium(() => {}),
    installation.pageFolder(),
  ]);
  return { executable, pageFolder, flags, signal };
}
