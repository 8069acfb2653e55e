import { useState } from 'react';
import { useRows } from 'tabring/react';
import { CLOSING_HOUR, newId, OPENING_HOUR, ROOMS, today, type Wish } from './data.ts';
import { Item, ListHint, Name, useChanges, type SectionProps } from './parts.tsx';

const HOURS = Array.from({ length: CLOSING_HOUR - OPENING_HOUR }, (_, i) => OPENING_HOUR + i);

export function Bookings(props: SectionProps) {
  const [day, setDay] = useState(today);
  return (
    <section className="panel" aria-label="Bookings">
      <div className="heading">
        <h2>Bookings</h2>
        <input
          type="date"
          aria-label="Day"
          defaultValue={day}
          max="9999-12-31"
          onChange={({ target }) => {
            if (target.value) setDay(target.value);
          }}
        />
      </div>
      <div className="rooms">
        {ROOMS.map(room => (
          <Room key={room} {...props} room={room} day={day} />
        ))}
      </div>
      {props.user.level !== 'reader' && <BookingForm {...props} day={day} />}
    </section>
  );
}

function Room({ db, club, user, room, day }: SectionProps & Pick<Wish, 'room' | 'day'>) {
  const { run, problem } = useChanges();
  const state = useRows(db.bookings.where({ club, room, day }).orderBy('from'));
  return (
    <section aria-label={room}>
      <h3>{room}</h3>
      <ListHint state={state} empty="Free all day." />
      <ul>
        {state.rows.map(({ id, from, to, title, who }) => (
          <Item
            key={id}
            label={title}
            isPending={state.pending.has(id)}
            onDelete={
              (who === user.id || user.level === 'admin') && (() => run(db.bookings.delete(id)))
            }
          >
            {title}{' '}
            <small>
              {from}:00–{to}:00, <Name id={who} />
            </small>
          </Item>
        ))}
      </ul>
      {problem}
    </section>
  );
}

function BookingForm({ db, club, day }: SectionProps & { day: string }) {
  const [room, setRoom] = useState<Wish['room']>('Hall');
  const [[from, to], setHours] = useState<[number, number]>([10, 12]);
  const { submit, problem } = useChanges();
  const onSubmit = submit(
    title =>
      db.club.book({ id: newId(), club, room, day, from, to, title: title || 'Meeting' }).saved,
  );
  const options = (hours: number[]) =>
    hours.map(hour => (
      <option key={hour} value={hour}>
        {hour}:00
      </option>
    ));
  return (
    <form onSubmit={onSubmit}>
      <label>
        Room
        <select value={room} onChange={({ target }) => setRoom(target.value as Wish['room'])}>
          {ROOMS.map(name => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label>
        From
        <select
          value={from}
          onChange={({ target }) => setHours([+target.value, Math.max(to, +target.value + 1)])}
        >
          {options(HOURS)}
        </select>
      </label>
      <label>
        To
        <select value={to} onChange={({ target }) => setHours([from, +target.value])}>
          {options(HOURS.filter(hour => hour >= from).map(hour => hour + 1))}
        </select>
      </label>
      <label className="wide">
        Title
        <input name="text" placeholder="Meeting" maxLength={500} autoComplete="off" />
      </label>
      <button className="button">Book</button>
      {problem}
    </form>
  );
}
