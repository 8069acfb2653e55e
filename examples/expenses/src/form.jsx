import { useState } from 'react';
import { explainError } from 'tabring/elements';

/** The distinct items of a text with commas. "Ann" and "ann" are one. */
export function listOf(text) {
  const items = text.split(',').map(item => item.trim());
  const keys = items.map(item => item.toLowerCase());
  return items.filter((item, index) => item && keys.indexOf(keys[index]) === index);
}

export const Field = ({ label, as: Control = 'input', ...props }) => (
  <label>
    {label} <Control {...props} />
  </label>
);

/** Calls `run` with the fields, one call at a time. A failure is shown, and the fields stay. */
export function Form({ button, question, run, children }) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState();
  async function submit(event) {
    event.preventDefault();
    if (isBusy || (question && !confirm(question))) return;
    setBusy(true);
    setError(null);
    await run(Object.fromEntries(new FormData(event.target))).catch(setError);
    setBusy(false);
  }
  return (
    <form onSubmit={event => void submit(event)}>
      {children}
      {error && <Problem error={error} />}
      <button aria-busy={isBusy} className={question && 'outline'}>
        {button}
      </button>
    </form>
  );
}

export function Problem({ error }) {
  const isOwn = !error.code || error.code === 'invalid-row';
  const { title, advice } = explainError(error);
  return <p role="alert">{isOwn ? error.message : `${title}. ${advice}`}</p>;
}
