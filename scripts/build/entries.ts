/** Entry points that run in a page, by the name of their file. */
export const ENTRIES = {
  index: 'src/index.ts',
  time: 'src/kit/time/index.ts',
  elements: 'src/elements/index.ts',
  'elements-simulation': 'src/elements/simulation.ts',
  simulation: 'src/simulation/index.ts',
  collections: 'src/services/collections/index.ts',
  'collections-elements': 'src/services/collections/elements/index.ts',
  'ring-data': 'src/data-browser/index.ts',
  react: 'src/react/index.ts',
  objects: 'src/services/objects/index.ts',
  queues: 'src/services/queues/index.ts',
  streams: 'src/services/streams/index.ts',
  'streams-elements': 'src/services/streams/elements/index.ts',
  management: 'src/services/management/index.ts',
  'management-elements': 'src/services/management/elements/index.ts',
  files: 'src/services/files/index.ts',
  'files-worker': 'src/services/files/worker/index.ts',
  drive: 'src/apps/drive/index.ts',
  'drive-elements': 'src/apps/drive/elements/index.ts',
  backup: 'src/apps/backup/index.ts',
  sites: 'src/apps/sites/index.ts',
  'sites-elements': 'src/apps/sites/elements/index.ts',
  cache: 'src/apps/cache/index.ts',
  grants: 'src/apps/grants/index.ts',
  gateway: 'src/services/access/gateway/index.ts',
  client: 'src/services/access/client/index.ts',
  'client-elements': 'src/services/access/elements/index.ts',
  snapshots: 'src/snapshots/index.ts',
  'testing-page': 'src/testing/page/index.ts',
  'testing-simulation': 'src/testing/simulation/index.ts',
};

/** Entry points that need Node. */
export const NODE_ENTRIES = {
  testing: 'src/testing/index.ts',
  'testing-playwright': 'src/testing/playwright/index.ts',
};
