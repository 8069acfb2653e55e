/** By ring, a function that resolves when the offline edits made so far are decided. It is set once the page has an outbox. */
export const outboxFlushes = /* @__PURE__ */ new WeakMap<
  object,
  (signal: AbortSignal) => Promise<void>
>();
