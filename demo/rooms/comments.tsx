import { useEffect, useState } from 'react';
import { useRow } from 'tabring/react';
import { newId, PHOTO_BYTES_MAX, type Comment, type Db } from './data.ts';
import {
  Item,
  ListHint,
  Name,
  TextField,
  useChanges,
  useList,
  type SectionProps,
} from './parts.tsx';

const PHOTO_PIXELS = 1_000;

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
            {comment.hasPhoto && !state.pending.has(comment.id) && (
              <Photo db={db} id={comment.id} />
            )}
          </Item>
        ))}
      </ul>
      {more}
    </section>
  );
}

function Photo({ db, id }: { db: Db; id: string }) {
  const bytes = useRow(db.photos, id).row?.bytes;
  const [url, setUrl] = useState<string>();
  useEffect(() => {
    const made = bytes && URL.createObjectURL(new Blob([bytes], { type: 'image/jpeg' }));
    setUrl(made);
    return () => void (made && URL.revokeObjectURL(made));
  }, [bytes]);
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
  const id = newId();
  const hasPhoto = file.name !== '';
  // The outbox commits in order, so nobody sees the comment before its photo.
  if (hasPhoto) await db.club.addPhoto({ id, club, bytes: await scaled(file) }).saved;
  await db.comments.insert({ id, club, who, at: new Date().toISOString(), text, hasPhoto });
}

async function deleteComment({ comments, photos }: Db, { id, hasPhoto }: Comment): Promise<void> {
  // Photos have no offline copy, so this call lasts until the commit. The outbox shows its failure.
  if (hasPhoto) photos.delete(id).catch(() => {});
  await comments.delete(id);
}

/** A photo is a row, and a row is limited to 1 MiB. */
async function scaled(file: File): Promise<Uint8Array<ArrayBuffer>> {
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
  const encode = (quality: number) => canvas.convertToBlob({ type: 'image/jpeg', quality });
  const fine = await encode(0.85);
  const blob = fine.size <= PHOTO_BYTES_MAX ? fine : await encode(0.5);
  return new Uint8Array(await blob.arrayBuffer());
}
