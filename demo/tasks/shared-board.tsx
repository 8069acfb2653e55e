import { Tabring, type JoinOptions } from 'tabring';

const PREFIX = '#board=';
/** The first page links to this fragment, which creates a shared board. */
const NEW = '#new';
/** The secret of the board that this tab has been asked to create. */
const CREATED = 'tasks new board';

/** It is in the link's fragment, which browsers do not send to servers. */
const secret = location.hash.startsWith(PREFIX) ? location.hash.slice(PREFIX.length) : null;

export const isShared = secret !== null;

/** Only the button and `NEW` create a board, so a mistyped link gives an error instead of an empty one. */
export function boardOptions(page: JoinOptions): JoinOptions {
  if (secret === null) return page;
  return { ...page, secret, vault: true, mayFound: sessionStorage.getItem(CREATED) === secret };
}

/** Returns the fragment of a board that this tab may create. */
function newFragment(): string {
  const created = Tabring.newSecret();
  sessionStorage.setItem(CREATED, created);
  return PREFIX + created;
}

/** Goes to a new shared board if the address asks for one, and returns whether it does. Back skips that address. */
export function redirectToNewBoard(hasServer: boolean): boolean {
  if (location.hash !== NEW || !hasServer || !isSecureContext) return false;

  location.replace(newFragment());
  return true;
}

/** Says where this board is kept, and creates one that the server keeps. */
export function SharedBoard({ hasServer }: { readonly hasServer: boolean }) {
  const canCreate = hasServer && isSecureContext;
  const own = canCreate
    ? 'Only browsers keep this board. A shared board also works when nobody else is online.'
    : 'Only browsers keep this board. A shared board needs a signaling server, and https or localhost.';
  return (
    <p className="shared">
      <button disabled={!canCreate} onClick={() => (location.hash = newFragment())}>
        New shared board
      </button>
      <span className="hint">
        {isShared
          ? 'The server keeps this board, encrypted. Whoever has its link can open it at any time. A read-only link is below the board.'
          : own}
      </span>
    </p>
  );
}
