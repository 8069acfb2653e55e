export interface Advice {
  /** Whether another device cannot join at all. */
  readonly isBlocking: boolean;
  readonly title: string;
  /** Parts in curly quotes are shown as code. */
  readonly text: string;
}

/** The parameters that another device needs to join the same ring; the others concern only this tab. */
const SHARED_PARAMETERS = new Set(['room', 'network', 'signaling']);

/** The link with which another device joins the ring of the page at `href`. */
export function invitationLink(href: string): string {
  const url = new URL(href);
  const shared = [...url.searchParams].filter(([name]) => SHARED_PARAMETERS.has(name));
  url.search = new URLSearchParams(shared).toString();
  return url.href;
}

/** Parses an http or https URL; null for any other text. */
export function parseLink(text: string): URL | null {
  const url = URL.canParse(text) ? new URL(text) : null;
  return url?.protocol === 'http:' || url?.protocol === 'https:' ? url : null;
}

/** Whether every device takes this host to be itself. */
function isLoopback({ hostname }: URL): boolean {
  return /^((.+\.)?localhost\.?|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/.test(hostname);
}

/** What to know before `link` is opened on another device, for a page at `origin` that uses `signaling`. */
export function adviceFor(link: URL, origin: string, signaling: string | undefined): Advice[] {
  const advice: Advice[] = [];
  if (isLoopback(link)) {
    advice.push({
      isBlocking: true,
      title: 'This link works only on this computer.',
      text: `Other devices cannot open ${link.hostname}. Restart the demo with “npm start -- --host 0.0.0.0”, and put the network address that it prints into the link below.`,
    });
  } else if (link.protocol === 'http:') {
    advice.push({
      isBlocking: false,
      title: 'This link is not a secure context.',
      text: 'Over plain http a device can join, but only as a guest, which stores nothing and works only while a browser with the data is open. Serve the demo over https to let it store data.',
    });
  }
  if (signaling === undefined) {
    advice.push({
      isBlocking: true,
      title: 'This page has no signaling server.',
      text: 'Another device would start a separate ring. Run “npm start” without --no-signaling, or add “?signaling=URL” to this page’s address.',
    });
    return advice;
  }
  // A server under the page's own origin moves with the link's host, unless the link names it in full.
  const named = link.searchParams.get('signaling') ?? signaling.replace(origin, '');
  const server = parseLink(named);
  if (server !== null && isLoopback(server)) {
    advice.push({
      isBlocking: true,
      title: 'The signaling server is reachable only from this computer.',
      text: `Other devices cannot connect to ${server.host}. Open this page with “?signaling=URL” and an address that they can reach.`,
    });
  }
  return advice;
}
