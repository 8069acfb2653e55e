/** Whether drawings change without motion: the user prefers that, or the preference is unknown. */
export function isStillnessPreferred(): boolean {
  // Test environments such as jsdom have no media queries.
  if (typeof matchMedia !== 'function') return true;
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}

/** Whether the host's page is visible, and its user does not prefer stillness. */
export function isMotionWelcome(host: Element): boolean {
  return !host.ownerDocument.hidden && !isStillnessPreferred();
}
