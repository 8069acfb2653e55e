/** The modules that start a chunk, by its name. An earlier chunk takes the code that several need. */
const ROOTS = {
  library: /[\\/]src[\\/]index\.ts$/,
  kit: /[\\/]src[\\/]kit[\\/][\w-]+\.ts$/,
  'peer-code': /[\\/]src[\\/]runtime[\\/]peer-code\.ts$/,
  collections: /[\\/]src[\\/]services[\\/]collections[\\/]index\.ts$/,
};

/**
 * For a build of many pages. By itself, the bundler makes a chunk for each set of pages that share a module, and one
 * page then needs a hundred requests. Here a chunk has all that its modules import, as in an application of one page.
 */
export const PAGE_CHUNKS = {
  codeSplitting: { groups: Object.entries(ROOTS).map(([name, test]) => ({ name, test })) },
};
