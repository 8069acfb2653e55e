import type { Link } from '../link/link.ts';
import type { Bootstrap, Contact, FirstLink, IntroduceOptions, Introduction } from './bootstrap.ts';

/** A contact whose page is known, so that the same page found in two ways is recognised. */
export interface PageContact<L extends FirstLink = Link> extends Contact<L> {
  readonly page: string;
}

/** A bootstrap that knows the page of each contact. */
export interface PageBootstrap<L extends FirstLink = Link> extends Bootstrap<L> {
  findMembers(options: { readonly signal: AbortSignal }): Promise<readonly PageContact<L>[]>;
}

/** The bootstrap for the tabs of this browser, whose introduction can take two steps: see `CombinedBootstrap`. */
export interface TabsBootstrap<L extends FirstLink = Link> extends Omit<
  PageBootstrap<L>,
  'introduce' | 'iceServers'
> {
  /** Like `introduce`, but without waiting for tabs that take precedence; a founder must then call `confirmFounder`. */
  introduceProvisionally(options: IntroduceOptions): Promise<Introduction<L>>;

  /** Whether this page may found; if not, it is no longer the founder. */
  confirmFounder(options: IntroduceOptions): Promise<boolean>;
}
