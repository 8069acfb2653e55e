import { useEffect, useState } from 'react';
import { useView } from 'tabring/react';
import { publish, type Publication } from 'tabring/views';
import type { Data } from './data.ts';

export const VIEW_PREFIX = '#view=';

/** Publishes the cards and their comments for readers. Pictures stay out: a few of them would fill a view. */
function publishBoard(
  { ring, cards, comments }: Data,
  onError: (error: unknown) => void,
): Publication {
  return publish(
    ring,
    'board',
    async tx => ({
      cards: await cards.in(tx).where({}).all(),
      comments: await comments.in(tx).where({}).all(),
    }),
    { onError },
  );
}

function linkOf(secret: string): string {
  return new URL(VIEW_PREFIX + secret, location.href).href;
}

/** Makes and withdraws the link with which others can only read a shared board. */
export function ReadLink({ data, signaling }: { readonly data: Data; readonly signaling: string }) {
  const [shown, setShown] = useState<Publication>();
  const [secret, setSecret] = useState('');
  const [notice, setNotice] = useState('');
  const onError = (error: unknown): void =>
    setNotice(error instanceof Error ? error.message : String(error));
  useEffect(() => {
    const publication = publishBoard(data, onError);
    setShown(publication);
    return () => publication.close();
  }, [data]);

  // Any member can withdraw the link. This page follows it as a reader does, for as long as it shows it.
  const { status } = useView(secret ? { signaling, secret } : null);
  useEffect(() => {
    if (status !== 'ended') return;
    setSecret('');
    setNotice('The link has been withdrawn.');
  }, [status]);

  async function copy(): Promise<void> {
    if (!shown) return;
    const made = await shown.link();
    setSecret(made);
    // A browser may refuse the clipboard, such as Safari after a wait. The field shows the link anyway.
    const isCopied = await navigator.clipboard.writeText(linkOf(made)).then(
      () => true,
      () => false,
    );
    setNotice(
      `${isCopied ? 'Copied. ' : ''}This link shows the cards and comments, without pictures.`,
    );
  }

  async function withdraw(): Promise<void> {
    await shown?.withdraw();
    setSecret('');
    setNotice('The board has no read-only link now.');
  }

  return (
    <p className="shared read-link">
      <button onClick={() => void copy().catch(onError)}>Copy a read-only link</button>
      <button onClick={() => void withdraw().catch(onError)}>Withdraw it</button>
      {secret && (
        <input
          aria-label="Read-only link"
          readOnly
          value={linkOf(secret)}
          onFocus={event => event.target.select()}
        />
      )}
      <span className="hint" role="status">
        {notice}
      </span>
    </p>
  );
}
