import { useEffect, useLayoutEffect, useMemo, useState } from 'react';
import { Link, useLocation, useNavigate, useParams, useSearchParams } from 'react-router';
import { openFiles } from 'tabring/files';
import { useOutbox } from 'tabring/react';
import { Field, Form, listOf, Problem } from './form.jsx';
import { debtsOf, format, toCents } from './money.js';

/** Returns a click handler that opens a form. The form passes the state back, which restores focus and scroll position. */
function useOpenForm() {
  const navigate = useNavigate();
  const { search, state } = useLocation();
  useLayoutEffect(() => {
    if (!state) return;
    const opener = document.getElementById(state.openerId) ?? document.getElementById('add');
    opener.focus({ preventScroll: true });
    scrollTo(0, state.scrollY);
  }, [state]);
  return (event, path) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return; // The browser opens the link elsewhere.
    event.preventDefault();
    void navigate(path, { state: { openerId: event.currentTarget.id, scrollY, search } });
  };
}

export function Entries({ rows, home }) {
  const openForm = useOpenForm();
  const tag = useSearchParams()[0].get('tag');
  const shown = rows.filter(row => !tag || row.tags.includes(tag));
  return (
    <>
      <button id="add" onClick={event => openForm(event, `${home}/entry`)}>
        Add an expense
      </button>
      {tag && <Link to={home}>Only #{tag}. Show all</Link>}
      {shown.length === 0 && <p>No expenses yet.</p>}
      {shown.map(({ id, title, cents, from, to, tags, atMs }) => (
        <article className="card" key={id}>
          <Link
            id={`entry-${id}`}
            to={`${home}/entry/${id}`}
            onClick={event => openForm(event, `${home}/entry/${id}`)}
          >
            {title}
          </Link>{' '}
          <b>{format(cents)}</b>
          <small>
            {new Date(atMs).toLocaleDateString()} · {to ? 'Payment' : `${from} paid`}
            {tags.map(name => (
              <Tag key={name} name={name} />
            ))}
          </small>
        </article>
      ))}
    </>
  );
}

const Tag = ({ name }) => <Link to={`?tag=${encodeURIComponent(name)}`}>#{name}</Link>;
const optionOf = name => <option key={name} value={name} label={name} />;
const pattern = '(?=.*[1-9]) *\\d{0,7}([.,]\\d\\d?)? *'; // Above zero, with at most two decimals.
const AMOUNT = { inputMode: 'decimal', pattern, title: 'Such as 12.50' };

// Another person may edit the row at the same time, so an edit has only the fields that its author has changed.
function changesOf(seen, fields) {
  const isChanged = ([name, value]) => JSON.stringify(value) !== JSON.stringify(seen[name]);
  return Object.fromEntries(Object.entries(fields).filter(isChanged));
}

export function Expense({ db, group, rows, home }) {
  const { id } = useParams();
  const row = rows.find(each => each.id === id);
  const seen = useMemo(() => row, [row?.id]); // The row as the form shows it.
  const navigate = useNavigate();
  const { state } = useLocation();
  const close = () => navigate({ pathname: home, search: state?.search }, { replace: true, state });
  async function save({ title, amount, from, tags, file }) {
    const fields = { title, cents: toCents(amount), from, tags: listOf(tags) };
    if (file.size > 0) fields.photo = await (await openFiles(db.ring)).add(file);
    if (id) await db.edit({ id, title, changes: changesOf(seen, fields) }).saved;
    else await db.entries.insert({ id: crypto.randomUUID(), atMs: Date.now(), ...fields });
    await close();
  }
  const remove = () => db.entries.delete(id).then(close);
  if (id && !row) return <p>This entry has been deleted.</p>;
  const amount = seen && (seen.cents / 100).toFixed(2);
  return (
    <>
      {row?.photo && <Photo key={row.photo.id} db={db} id={id} />}
      {row?.to && <p>{`${row.title} ${format(row.cents)}.`}</p>}
      {!row?.to && (
        <Form key={id} button="Save" run={save}>
          <Field
            label="What for"
            name="title"
            defaultValue={seen?.title}
            required
            autoFocus={!id}
          />
          <Field label="Amount in €" name="amount" defaultValue={amount} required {...AMOUNT} />
          <Field label="Paid by" name="from" as="select" defaultValue={seen?.from}>
            {group.people.map(optionOf)}
          </Field>
          <Field label="Tags, with commas" name="tags" defaultValue={seen?.tags.join(', ')} />
          <Field label="Photo of the receipt" name="file" type="file" accept="image/*" />
        </Form>
      )}
      {row && <Form button={`Delete “${row.title}”`} question="Delete this entry?" run={remove} />}
    </>
  );
}

function Photo({ db: { ring, entries }, id }) {
  const isOnline = useOutbox(ring).status === 'online'; // A new connection repeats the download.
  const [url, setUrl] = useState();
  const [error, setError] = useState();
  useEffect(() => {
    // The type is fixed, so that a member's file can never run as a page of this site.
    const loading = entries.file(id, 'photo', { type: 'image/jpeg' }).then(URL.createObjectURL);
    loading.then(setUrl, setError);
    return () => void loading.then(URL.revokeObjectURL, setError);
  }, [entries, id, isOnline]);
  if (url) return <img src={url} alt="Receipt" />;
  return error ? <Problem error={error} /> : <p aria-busy>Loading the photo…</p>;
}

export function Settle({ db, group, rows }) {
  const debts = debtsOf(group.people, rows);
  if (debts.length === 0) return <p>Nobody owes anything.</p>;
  return debts.map(({ from, to, cents }) => {
    const seenIds = rows.filter(row => row.from === from && row.to === to).map(row => row.id);
    const payment = { title: `${from} paid ${to}`, from, to, cents, seenIds };
    const settle = () => db.settle({ ...payment, atMs: Date.now() }).saved;
    return (
      <article className="card" key={JSON.stringify([from, to])}>
        <span>{`${from} owes ${to} ${format(cents)}`}</span>
        <Form button="Paid" question={`Has ${from} paid ${to}?`} run={settle} />
      </article>
    );
  });
}
