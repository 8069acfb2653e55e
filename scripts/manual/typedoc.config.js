import { OptionDefaults } from 'typedoc';
import { AUDIENCES } from './audiences.js';
import { ENTRY_NAMES } from './entry-names.js';

const KINDS = [
  'Classes',
  'Interfaces',
  'Type Aliases',
  'Constructors',
  'Properties',
  'Variables',
  'Functions',
  'Accessors',
  'Methods',
];

export default {
  name: 'tabring',
  includeVersion: true,
  entryPoints: [...ENTRY_NAMES.keys()].map(path => `../../${path}`),
  tsconfig: 'tsconfig.json',
  // One Markdown page for each entry point. The site renders and searches them like its other pages.
  router: 'module',
  entryFileName: 'index',
  flattenOutputFiles: true,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCustomAnchors: true,
  customAnchorsFormat: 'curlyBrace',
  parametersFormat: 'table',
  readme: 'none',
  // The index lists the entries by audience. A page lists its exports by kind, in the usual order.
  groupOrder: [...AUDIENCES.map(({ title }) => title), ...KINDS, '*'],
  // `npm run types` checks the types, with the project's own compiler.
  skipErrorChecking: true,
  // Leaves out what is inherited from the DOM and from Lit.
  excludeExternals: true,
  excludeProtected: true,
  disableSources: true,
  // The tags that describe custom elements.
  blockTags: [...OptionDefaults.blockTags, '@slot', '@csspart', '@cssprop'],
  // Some signatures name internal types, and Lit's inherited comments link to Lit's own.
  validation: { notExported: false, invalidLink: false },
  plugin: ['typedoc-plugin-markdown', './entry-names.js', './sort-by-audience.js'],
};
