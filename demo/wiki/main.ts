import type { Tabring } from 'tabring';
// oxlint-disable-next-line import/no-unassigned-import -- It defines <ring-outbox>.
import 'tabring/collections/elements';
import { RingStatusElement } from 'tabring/elements';
import { wantsSamples } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { openWiki } from './collections.ts';
import { followPictures } from './pictures/on-demand.ts';
import { saveActions } from './queued-save.ts';
import { addSamplePages } from './sample-pages.ts';
import { WikiAll } from './views/all-pages.ts';
import { WikiCategories } from './views/categories-view.ts';
import { WikiChanges } from './views/changes-view.ts';
import { sendSharedEdits } from './views/co-writing.ts';
import { describeConflict } from './views/describe-conflict.ts';
import { WikiFiles } from './views/files-view.ts';
import { WikiNew } from './views/new-page.ts';
import { WikiEditor } from './views/page-editor.ts';
import { WikiPage } from './views/page-view.ts';
import { WikiRevision } from './views/revision-view.ts';
import { WikiSearch } from './views/search-view.ts';
import { WikiApp } from './views/wiki-app.ts';
import { explain } from './words.ts';

/** The wiki is shown after this time even if the sample pages are still being written. */
const SAMPLES_WAIT_MS = 2_000;

const ELEMENTS: Readonly<Record<string, CustomElementConstructor>> = {
  'wiki-all': WikiAll,
  'wiki-categories': WikiCategories,
  'wiki-changes': WikiChanges,
  'wiki-files': WikiFiles,
  'wiki-new': WikiNew,
  'wiki-editor': WikiEditor,
  'wiki-page': WikiPage,
  'wiki-revision': WikiRevision,
  'wiki-search': WikiSearch,
  'wiki-app': WikiApp,
};

async function showWiki(app: WikiApp, ring: Tabring): Promise<void> {
  followPictures(ring);
  const wiki = openWiki(ring);
  saveActions(wiki);
  sendSharedEdits(wiki);
  if (wantsSamples()) {
    const adding = addSamplePages(wiki).catch((error: unknown) => {
      console.warn(`The sample pages were not added. ${explain(error)}`, error);
    });
    await Promise.race([adding, new Promise(resolve => setTimeout(resolve, SAMPLES_WAIT_MS))]);
  }
  if (ring.status !== 'left') app.wiki = wiki;
}

for (const [name, element] of Object.entries(ELEMENTS)) customElements.define(name, element);
find('ring-status', RingStatusElement).describe = describeConflict;
// If the ring is lost, the page keeps its last state, including unsaved text.
joinPage('wiki').addEventListener('ringready', ({ ring }) => {
  void showWiki(find('wiki-app', WikiApp), ring);
});
