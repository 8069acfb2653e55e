import { onDemand } from '../collections/remote/view-side.ts';

/** Only views with attachments need the code of files. */
export const loadAttachmentCode = /* @__PURE__ */ onDemand(() => import('./attachments.ts'));
