import type { Tab, TabBrowser } from './harness.ts';
import type {} from './pages/album.ts';

/** Opens a tab of the album, and waits until its outbox is online. With `signaling`, it uses a vault. */
export async function openAlbum(browser: TabBrowser, query: { signaling?: string } = {}) {
  const tab = await browser.openTab(
    `/test/system/tabs/pages/album.html?${new URLSearchParams(query)}`,
  );
  await tab.waitFor(() => window.album?.outbox.state.status === 'online', { timeoutMs: 60_000 });
  return tab;
}

/** Adds an entry with a photo, and waits until it is committed. */
export function addPhoto(tab: Tab, id: string): Promise<void> {
  return tab.evaluate(async name => {
    await window.album.add(name, { hasPhoto: true });
    await window.album.outbox.flush();
  }, id);
}
