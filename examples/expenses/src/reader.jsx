import { useEffect, useMemo, useState } from 'react';
import { Link, useParams } from 'react-router';
import { collection } from 'tabring/collections';
import { useLinks, useLive } from 'tabring/react';
import 'tabring/views/elements'; // oxlint-disable-line import/no-unassigned-import
import { links, SIGNALING } from './db.js';
import { Field, Form, Problem } from './form.jsx';
import { Leave } from './leave.jsx';
import { debtsOf, format } from './money.js';

/** For members: makes and withdraws the link with which others can only read. */
export function ReadLink({ db: { shown } }) {
  const [link, setLink] = useState('');
  async function copy() {
    const url = new URL(`#/read/${await shown.link()}`, location).href;
    setLink(url);
    await navigator.clipboard.writeText(url).catch(() => {}); // The field shows the link anyway.
  }
  const withdraw = () => shown.withdraw().then(() => setLink(''));
  return (
    <>
      <p>
        A read-only link shows the expenses and their receipts, but not the note or the history.
      </p>
      <Form button="Copy a read-only link" run={copy} />
      {link && (
        <Field label="Read-only" value={link} readOnly onFocus={event => event.target.select()} />
      )}
      <Form
        button="Withdraw the read-only link"
        question="End it for all readers?"
        run={withdraw}
      />
    </>
  );
}

/** For readers. The element says how old the rows are, and why there are none. */
export function Reader() {
  const { secret } = useParams();
  const [view, setView] = useState(null);
  const listed = useLinks(links).groups.find(group => group.secret === secret);
  function onChange(event) {
    setView(event.view);
    links.fail(secret, event.state.error);
  }
  return (
    <>
      <Link to="/">‹ Groups</Link>
      <tab-view signaling={SIGNALING} secret={secret} onviewchange={onChange}>
        {view && <Overview view={view} secret={secret} />}
      </tab-view>
      {listed && <Leave id={listed.id} />}
    </>
  );
}

function Overview({ view, secret }) {
  const info = useMemo(() => collection(view, 'info'), [view]);
  const entries = useMemo(() => collection(view, 'entries', { files: ['photo'] }), [view]);
  const { value } = useLive(view, async tx => ({
    group: await info.in(tx).where({}).first(),
    rows: await entries.in(tx).where({}).orderBy('atMs', 'desc').all(),
  }));
  const title = value?.group?.name;
  useEffect(() => {
    if (title) links.add(view, secret, title);
  }, [view, title]);
  if (!value?.group) return null;
  const { group, rows } = value;
  return (
    <>
      <h1>{group.name}</h1>
      {debtsOf(group.people, rows).map(({ from, to, cents }) => (
        <p key={JSON.stringify([from, to])}>{`${from} owes ${to} ${format(cents)}`}</p>
      ))}
      {rows.length === 0 && <p>No expenses yet.</p>}
      {rows.map(({ id, title, cents, from, to, atMs, photo }) => (
        <article className="card" key={id}>
          <span>{title}</span> <b>{format(cents)}</b>
          <small>
            {new Date(atMs).toLocaleDateString()} · {to ? 'Payment' : `${from} paid`}
          </small>
          {photo && <Receipt key={photo.id} entries={entries} id={id} />}
        </article>
      ))}
    </>
  );
}

/** Downloads the photo when it is opened. */
function Receipt({ entries, id }) {
  const [isOpen, setOpen] = useState(false);
  const [{ url, error }, setPhoto] = useState({});
  useEffect(() => {
    if (!isOpen) return undefined;
    // The type is fixed, so that a member's file can never run as a page of this site.
    const loading = entries.file(id, 'photo', { type: 'image/jpeg' }).then(URL.createObjectURL);
    loading.then(
      url => setPhoto({ url }),
      error => setPhoto({ error }),
    );
    return () => void loading.then(URL.revokeObjectURL, () => {}); // The error is shown above.
  }, [entries, id, isOpen]);
  return (
    <details onToggle={event => setOpen(event.target.open)}>
      <summary>Receipt</summary>
      {url && <img src={url} alt="Receipt" />}
      {error && <Problem error={error} />}
    </details>
  );
}
