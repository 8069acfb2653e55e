import { useEffect, useMemo, useState } from 'react';
import { useRow } from 'tabring/react';
import { newId, type Comment, type Db } from './data.ts';
import {
  Item,
  ListHint,
  Name,
  TextField,
  useChanges,
  useList,
  type SectionProps,
} from './parts.tsx';

const PHOTO_PIXELS = 2_000;
const RETRY_MS = 5_000;

export function Comments({ db, club, user }: SectionProps) {
  const { state, more } = useList(db.comments.where({ club }).orderBy('at', { reverse: true }));
  const { run, submit, problem } = useChanges();
  return (
    <section className="panel" aria-label="Comments">
      <h2>Comments</h2>
      {user.level !== 'reader' && (
        <form
          onSubmit={submit((text, fields) =>
            addComment(db, { club, who: user.id, text }, fields.get('photo') as File),
          )}
        >
          <TextField label="Comment" />
          <label>
            Photo
            <input name="photo" type="file" accept="image/*" />
          </label>
          <button className="button quiet">Post</button>
        </form>
      )}
      {problem}
      <ListHint state={state} empty="No comments yet." />
      <ul>
        {state.rows.map(comment => (
          <Item
            key={comment.id}
            label={comment.text}
            isPending={state.pending.has(comment.id)}
            onDelete={
              (comment.who === user.id || user.level === 'admin') &&
              (() => run(deleteComment(db, comment)))
            }
          >
            <Name id={comment.who} /> <bdi>{comment.text}</bdi>
            {comment.photo && <AttachedPhoto db={db} id={comment.id} />}
            {comment.hasPhoto && <FormerPhoto db={db} id={comment.id} />}
          </Item>
        ))}
      </ul>
      {more}
    </section>
  );
}

function AttachedPhoto({ db, id }: { db: Db; id: string }) {
  const [blob, setBlob] = useState<Blob>();
  useEffect(() => {
    const ending = new AbortController();
    const { signal } = ending;
    // A gateway, or a tab that has the photo, may come later.
    const read = (): void =>
      void db.comments.file(id, 'photo', { type: 'image/jpeg', signal }).then(setBlob, () => {
        if (!signal.aborted) setTimeout(read, RETRY_MS);
      });
    read();
    return () => ending.abort();
  }, [db, id]);
  return <Photo blob={blob} />;
}

function FormerPhoto({ db, id }: { db: Db; id: string }) {
  const bytes = useRow(db.photos, id).row?.bytes;
  const blob = useMemo(() => bytes && new Blob([bytes], { type: 'image/jpeg' }), [bytes]);
  return <Photo blob={blob} />;
}

function Photo({ blob }: { blob: Blob | undefined }) {
  const [url, setUrl] = useState<string>();
  useEffect(() => {
    const made = blob && URL.createObjectURL(blob);
    setUrl(made);
    return () => {
      if (made) URL.revokeObjectURL(made);
    };
  }, [blob]);
  return url ? (
    <img src={url} alt="Attached to the comment" />
  ) : (
    <small>The photo is not loaded.</small>
  );
}

async function addComment(
  db: Db,
  { club, who, text }: Pick<Comment, 'club' | 'who' | 'text'>,
  file: File,
): Promise<void> {
  const photo = file.name === '' ? undefined : await db.files?.add(await scaled(file));
  const at = new Date().toISOString();
  await db.comments.insert({ id: newId(), club, who, at, text, ...(photo && { photo }) });
}

async function deleteComment({ comments, photos }: Db, { id, hasPhoto }: Comment): Promise<void> {
  // Former photos have no offline copy, so this call lasts until the commit. The outbox shows its failure.
  if (hasPhoto) photos.delete(id).catch(() => {});
  await comments.delete(id);
}

/** A smaller copy, without the camera's notes such as the place. */
async function scaled(file: File): Promise<Blob> {
  const image = await createImageBitmap(file).catch((cause: unknown) => {
    throw new Error(`“${file.name}” is not a picture that this browser can read`, { cause });
  });
  const scale = Math.min(1, PHOTO_PIXELS / Math.max(image.width, image.height));
  const canvas = new OffscreenCanvas(
    Math.ceil(image.width * scale),
    Math.ceil(image.height * scale),
  );
  const context = canvas.getContext('2d') as OffscreenCanvasRenderingContext2D;
  context.fillStyle = '#fff'; // JPEG has no transparency.
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.drawImage(image, 0, 0, canvas.width, canvas.height);
  return canvas.convertToBlob({ type: 'image/jpeg', quality: 0.85 });
}
