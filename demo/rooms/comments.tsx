import { useEffect, useState } from 'react';
import { useRow, useRows } from 'tabring/react';
import { newId, PHOTO_BYTES_MAX, type Comment, type Db } from './data.ts';
import { Item, ListHint, Name, type SectionProps } from './parts.tsx';

const PHOTO_PIXELS = 1_000;

export function Comments({ db, user, run }: SectionProps) {
  const state = useRows(db.comments.where({}).orderBy('at', { reverse: true }), { size: 50 });
  return (
    <section className="panel" aria-label="Comments">
      <h2>Comments</h2>
      {user.level !== 'reader' && (
        <form action={form => run(addComment(db, user.id, form))}>
          <label className="wide">
            Comment
            <input name="text" required maxLength={500} autoComplete="off" />
          </label>
          <label>
            Photo
            <input name="photo" type="file" accept="image/*" />
          </label>
          <button className="button quiet">Post</button>
        </form>
      )}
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
            <Name id={comment.who} /> {comment.text}
            {comment.hasPhoto && !state.pending.has(comment.id) && <Photo db={db} id={comment.id} />}
          </Item>
        ))}
      </ul>
      {state.hasMore && <p className="hint">These are the latest 50 comments.</p>}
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
  return url ? <img src={url} alt="Attached to the comment" /> : <small>The photo is not loaded.</small>;
}

async function addComment(db: Db, who: string, form: FormData): Promise<void> {
  const [id, text, file] = [newId(), form.get('text') as string, form.get('photo') as File];
  const hasPhoto = file.name !== '';
  // The outbox commits in order, so nobody sees the comment before its photo.
  if (hasPhoto) await db.club.addPhoto({ id, bytes: await scaled(file) }).saved;
  await db.comments.insert({ id, who, at: new Date().toISOString(), text, hasPhoto });
}

async function deleteComment({ comments, photos }: Db, { id, hasPhoto }: Comment): Promise<void> {
  await Promise.all([comments.delete(id), hasPhoto && photos.delete(id)]);
}

/** A photo is a row, and a row is limited to 1 MiB. */
async function scaled(file: File): Promise<Uint8Array<ArrayBuffer>> {
  const image = await createImageBitmap(file).catch((cause: unknown) => {
    throw new Error(`${file.name} is not a picture that this browser can read`, { cause });
  });
  const scale = Math.min(1, PHOTO_PIXELS / Math.max(image.width, image.height));
  const canvas = new OffscreenCanvas(Math.ceil(image.width * scale), Math.ceil(image.height * scale));
  const context = canvas.getContext('2d')!;
  context.fillStyle = '#fff'; // JPEG has no transparency.
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.drawImage(image, 0, 0, canvas.width, canvas.height);
  const encode = (quality: number) => canvas.convertToBlob({ type: 'image/jpeg', quality });
  const fine = await encode(0.85);
  const blob = fine.size <= PHOTO_BYTES_MAX ? fine : await encode(0.5);
  return new Uint8Array(await blob.arrayBuffer());
}
