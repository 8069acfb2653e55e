import { Tabring } from 'tabring';
import { NETWORK } from './use-ring.ts';

interface BackupProps {
  readonly ring: Tabring | null;
  readonly onProblem: (error: unknown) => void;
}

async function save(ring: Tabring): Promise<void> {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(await ring.export());
  link.download = `${NETWORK}.tabring`;
  link.click();
  URL.revokeObjectURL(link.href);
}

export function Backup({ ring, onProblem }: BackupProps) {
  return (
    <p>
      {ring && (
        <button type="button" onClick={() => void save(ring).catch(onProblem)}>
          Save a backup
        </button>
      )}
      <label>
        Import a backup
        <input
          type="file"
          onChange={({ target: { files } }) => {
            const file = files?.[0];
            if (file) Tabring.import(file, { network: NETWORK }).catch(onProblem);
          }}
        />
      </label>
    </p>
  );
}
