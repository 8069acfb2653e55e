import type { FolderItem } from '../types.ts';

/** A file or folder of the user's computer. */
export interface PickedItem extends FolderItem {
  readonly data?: File;
  /** Why the browser could not open or list it. */
  readonly error?: unknown;
}

export function itemOfFile(file: File, path = file.webkitRelativePath || file.name): PickedItem {
  return { path, data: file, modifiedAt: file.lastModified };
}

/** Lists what was dropped, with the contents of folders. Call it during the event: later the transfer is empty. */
export async function readDropped(transfer: DataTransfer): Promise<PickedItem[]> {
  const dropped = Array.from(transfer.items, item => {
    const entry = item.webkitGetAsEntry();
    return entry?.isDirectory ? entry : item.getAsFile();
  });
  const items: PickedItem[] = [];
  for (const each of dropped) {
    if (!each) continue;
    // In a frame, a file is no instance of this window's `File`.
    if ('isDirectory' in each) await collect(each, each.name, items);
    else items.push(itemOfFile(each));
  }
  return items;
}

async function collect(entry: FileSystemEntry, path: string, items: PickedItem[]): Promise<void> {
  await read(entry, path, items).catch((error: unknown) => items.push({ path, error }));
}

async function read(entry: FileSystemEntry, path: string, items: PickedItem[]): Promise<void> {
  if (entry.isFile) {
    const file = await new Promise<File>((resolve, reject) =>
      (entry as FileSystemFileEntry).file(resolve, reject),
    );
    items.push(itemOfFile(file, path));
    return;
  }
  items.push({ path });
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  // One call returns at most 100 entries, and the last call none.
  for (;;) {
    const entries = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject),
    );
    if (entries.length === 0) return;
    for (const child of entries) await collect(child, `${path}/${child.name}`, items);
  }
}
