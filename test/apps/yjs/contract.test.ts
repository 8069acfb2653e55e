import { openDocuments, type Documents } from '../../../src/apps/yjs/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';

describeService<Documents>('Yjs documents', {
  open: ({ ring }) => openDocuments(ring, 'notes'),
  hook: { none: 'an effect creates a provider together with its editor' },
  write: (documents, { ring }) => documents.delete(String(ring.environment.random())),
  read: documents => documents.collection.where({}).all(),
  calls: documents => ({ delete: wait => documents.delete('a', wait) }),
  immediate: ['recover'],
  misuse: documents => documents.delete(''),
});
