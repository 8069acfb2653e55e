/**
 * Asks the browser to keep this origin's data even when it runs out of space, and resolves to whether it will. Firefox
 * asks the user, who may never answer.
 */
export async function askToPersist(): Promise<boolean> {
  try {
    return await navigator.storage.persist();
  } catch {
    return false; // Not available, as on an insecure page: the data is kept as long as there is space.
  }
}

/** Like `askToPersist`, but only where that shows no prompt. Never rejects. */
export async function persistSilently(): Promise<void> {
  if (decidesWithoutPrompt() || (await isGranted())) await askToPersist();
}

/**
 * Chromium and WebKit, which both have this token, decide by their own heuristics. The Permissions API cannot tell:
 * Chromium reports `prompt` there, too.
 */
function decidesWithoutPrompt(): boolean {
  return navigator.userAgent.includes('AppleWebKit/');
}

async function isGranted(): Promise<boolean> {
  try {
    const { state } = await navigator.permissions.query({ name: 'persistent-storage' });
    return state === 'granted';
  } catch {
    return false; // The browser does not know this permission.
  }
}
