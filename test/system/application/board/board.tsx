import { useCallback, useEffect, useState, type FormEvent } from 'react';
import { Backup } from './backup.tsx';
import { CardView } from './card-view.tsx';
import { addCard, moveCard, NO_LISTS, observeLists, writeCard, type List } from './tasks.ts';
import { useRing } from './use-ring.ts';

export function Board() {
  const [problems, setProblems] = useState<readonly string[]>([]);
  const onProblem = useCallback((error: unknown) => {
    setProblems(problems => [...problems, String(error)]);
  }, []);
  const ring = useRing(onProblem);
  const [lists, setLists] = useState<readonly List[]>(NO_LISTS);
  const [savingCount, setSavingCount] = useState(0);
  useEffect(() => (ring ? observeLists(ring, setLists) : undefined), [ring]);

  // A new device waits for a browser with the data. If that is lost, a backup ends the wait.
  if (!ring) {
    return (
      <>
        <p role="status">{problems.length > 0 ? problems.join() : 'Opening…'}</p>
        <Backup ring={null} onProblem={onProblem} />
      </>
    );
  }

  const saved = async (change: Promise<void>) => {
    setSavingCount(count => count + 1);
    await change.catch(onProblem);
    setSavingCount(count => count - 1);
  };
  const add = (title: string) => (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const form = event.currentTarget;
    const text = new FormData(form).get('text');
    form.reset();
    if (typeof text === 'string' && text !== '') void saved(addCard(ring, title, text));
  };

  return (
    <>
      <h1>Tasks</h1>
      <ring-status ring={ring}></ring-status>
      <p role="status">{savingCount > 0 ? 'Saving…' : 'All is saved'}</p>
      {problems.map(problem => (
        <p key={problem} role="alert">
          {problem}
        </p>
      ))}
      {lists.map(({ title, cards }) => (
        <section key={title} aria-label={title}>
          <h2>{title}</h2>
          <ul>
            {cards.map(card => (
              <CardView
                key={card.id}
                card={card}
                titles={lists.map(list => list.title)}
                onWrite={written => saved(writeCard(ring, written))}
                onMove={to => void saved(moveCard(ring, card.id, to))}
              />
            ))}
          </ul>
          <form onSubmit={add(title)}>
            <input name="text" aria-label="New card" autoComplete="off" />
          </form>
        </section>
      ))}
      <Backup ring={ring} onProblem={onProblem} />
    </>
  );
}
