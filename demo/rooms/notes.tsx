import { useRows } from 'tabring/react';
import { newId } from './data.ts';
import { Item, ListHint, type SectionProps } from './parts.tsx';

export function Notes({ db, user, run }: SectionProps) {
  const state = useRows(db.notes.where({ who: user.id }).orderBy('at'), { size: 1_000 });
  const add = (form: FormData) => {
    const text = form.get('text') as string;
    run(db.notes.insert({ id: newId(), who: user.id, at: new Date().toISOString(), text }));
  };
  return (
    <section className="panel" aria-label="Private notes">
      <h2>Private notes</h2>
      <form action={add}>
        <label className="wide">
          Note
          <input name="text" required maxLength={500} autoComplete="off" />
        </label>
        <button className="button quiet">Add</button>
      </form>
      <ListHint state={state} empty="No other guest can read your notes. The host's browser stores them." />
      <ul>
        {state.rows.map(({ id, text }) => (
          <Item key={id} label={text} isPending={state.pending.has(id)} onDelete={() => run(db.notes.delete(id))}>
            {text}
          </Item>
        ))}
      </ul>
    </section>
  );
}
