import { StrictMode, useMemo } from 'react';
import { createRoot } from 'react-dom/client';
import { collection } from 'tabring/collections';
import { useRing, useRows } from 'tabring/react';

function Notes() {
  const { ring, error } = useRing({ network: 'notes' });
  const notes = useMemo(() => ring && collection(ring, 'notes', { offline: true }), [ring]);
  const { rows } = useRows(notes && notes.where({}));
  const add = form =>
    notes.insert({ id: `${Date.now()}-${crypto.randomUUID()}`, text: form.get('text') });

  if (error) return <p role="alert">{error.message}</p>;
  return (
    <>
      <form action={add}>
        <input name="text" aria-label="Note" required />
        <button disabled={!notes}>Add</button>
      </form>
      <ul>
        {rows.map(({ id, text }) => (
          <li key={id}>{text}</li>
        ))}
      </ul>
    </>
  );
}

createRoot(document.getElementById('root')).render(
  <StrictMode>
    <Notes />
  </StrictMode>,
);
