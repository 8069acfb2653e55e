/* What the bindings of frameworks need. Not part of the package's API. */

import type { ViewError } from '../../kit/errors.ts';
import { checks } from './errors.ts';
import { pageSite } from './reader/reader-site.ts';
import { CONNECTING, ViewFeed, type ViewState } from './reader/view-feed.ts';
import { View, type ViewOptions } from './reader/view.ts';

/** A view's state, and the view itself while it has rows. */
export type Followed = ViewState & { readonly view: View | null };

export const OPENING: Followed = { ...CONNECTING, view: null };

/** Opens a view, and calls back with each change, also with a wrong option. It keeps trying until the returned function is called. */
export function followView(
  { signaling, secret }: ViewOptions,
  listener: (followed: Followed) => void,
): () => void {
  let feed: ViewFeed;
  try {
    const site = pageSite(checks.type('signaling', signaling, 'string'));
    feed = new ViewFeed(site, checks.type('secret', secret, 'string'));
  } catch (error) {
    listener({ ...OPENING, status: 'ended', error: error as ViewError });
    return () => {};
  }

  const view = new View(feed);
  const stop = feed.listeners.add(() => listener({ ...feed.state, view: feed.content && view }));
  return () => {
    stop();
    feed.close();
  };
}
