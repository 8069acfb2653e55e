import { ACCESS_TEXTS } from './access.ts';
import { ERROR_TEXTS } from './errors.ts';
import { OUTBOX_TEXTS } from './outbox.ts';
import { STATUS_TEXTS } from './status.ts';

type English = typeof STATUS_TEXTS & typeof ERROR_TEXTS & typeof OUTBOX_TEXTS & typeof ACCESS_TEXTS;

/** The built-in texts, from which a translation starts. */
export const englishTexts: English = /* @__PURE__ */ Object.assign(
  {},
  STATUS_TEXTS,
  ERROR_TEXTS,
  OUTBOX_TEXTS,
  ACCESS_TEXTS,
);
