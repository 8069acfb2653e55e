import { useEffect, useState } from 'react';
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

/** Makes and withdraws the link with which others can only read a shared board. */
export function ReadLink({ data }: { readonly data: Data }) {
  const [shown, setShown] = useState<Publication>();
  const [link, setLink] = useState('');
  const [notice, setNotice] = useState('');
  const onError = (error: unknown): void =>
    setNotice(error instanceof Error ? error.message : String(error));
  useEffect(() => {
    const publication = publishBoard(data, onError);
    setShown(publication);
    return () => publication.close();
  }, [data]);

  async function copy(): Promise<void> {
    const url = new URL(VIEW_PREFIX + (await shown?.link()), location.href).href;
    setLink(url);
    // A browser may refuse the clipboard, such as Safari after a wait. The field shows the link anyway.
    const isCopied = await navigator.clipboard.writeText(url).then(
      () => true,
      () => false,
    );
    setNotice(
      `${isCopied ? 'Copied. ' : ''}This link shows the cards and comments, without pictures.`,
    );
  }

  async function withdraw(): Promise<void> {
    await shown?.withdraw();
    setLink('');
    setNotice('The board has no read-only link now.');
  }

  return (
    <p className="shared read-link">
      <button onClick={() => void copy().catch(onError)}>Copy a read-only link</button>
      <button onClick={() => void withdraw().catch(onError)}>Withdraw it</button>
      {link && (
        <input
          aria-label="Read-only link"
          readOnly
          value={link}
          onFocus={event => event.target.select()}
        />
      )}
      <span className="hint" role="status">
        {notice}
      </span>
    </p>
  );
}
