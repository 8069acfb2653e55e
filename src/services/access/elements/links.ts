const PARAMETER = 'invitation';

/** A link to `page` with an invitation in its fragment, which browsers do not send to the web server. */
export function invitationLink(page: string | URL, secret: string): string {
  const url = new URL(page, location.href);
  url.hash = `${PARAMETER}=${secret}`;
  return url.href;
}

/** The invitation in the fragment of a link, or null if it has none. */
export function invitationIn(link: string): string | null {
  const start = link.indexOf('#');
  return start < 0 ? null : new URLSearchParams(link.slice(start + 1)).get(PARAMETER);
}
