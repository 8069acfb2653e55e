import { newId } from './data.ts';
import { Item, ListHint, TextField, useChanges, useList, type SectionProps } from './parts.tsx';

export function Notes({ db, club, user }: SectionProps) {
  const { state, more } = useList(
    db.notes.where({ club, who: user.id }).orderBy('at', { reverse: true }),
  );
  const { run, submit, problem } = useChanges();
  const add = (text: string) =>
    db.notes.insert({ id: newId(), club, who: user.id, at: new Date().toISOString(), text });
  return (
    <section className="panel" aria-label="Private notes">
      <h2>Private notes</h2>
      <form onSubmit={submit(add)}>
        <TextField label="Note" />
        <button className="button quiet">Add</button>
      </form>
      {problem}
      <ListHint
        state={state}
        empty="No other guest can read your notes. The host's browser stores them."
      />
      <ul>
        {state.rows.map(({ id, text }) => (
          <Item
            key={id}
            label={text}
            isPending={state.pending.has(id)}
            onDelete={() => run(db.notes.delete(id))}
          >
            {text}
          </Item>
        ))}
      </ul>
      {more}
    </section>
  );
}
