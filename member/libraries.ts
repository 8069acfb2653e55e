/** The entries besides `tabring` itself that an application's module can import, as `tabring/NAME`. */
export const LIBRARIES = [
  'collections',
  'objects',
  'queues',
  'streams',
  'management',
  'files',
  'snapshots',
  'gateway',
  'client',
  'grants',
  'time',
] as const;
