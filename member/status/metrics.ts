import { PROBLEM_CODES, type Status } from './status.ts';

type Sample = { readonly value: number | boolean | null; readonly labels?: Record<string, string> };

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** The status in the text format of Prometheus. An unknown value has no sample. */
export function metricsOf(status: Status): string {
  const { network, state, isAvailable, blockedShare, missing, disks, lastBackup } = status;
  const gauge = (name: string, help: string, ...samples: Sample[]): string[] => [
    `# HELP tabring_${name} ${help}`,
    `# TYPE tabring_${name} gauge`,
    ...samples
      .filter(({ value }) => value !== null && !Number.isNaN(value))
      .map(
        ({ value, labels }) =>
          `tabring_${name}{${labelsText({ network, ...labels })}} ${Number(value)}`,
      ),
  ];
  const lines = [
    ...gauge('joined', 'Whether this peer is on the ring.', { value: state !== 'unreachable' }),
    ...gauge('keys_available', 'Whether every key is available.', { value: isAvailable }),
    ...gauge('keys_blocked_ratio', 'The share of keys without a majority.', {
      value: blockedShare,
    }),
    ...gauge('paused', 'Whether objects, queues and backups are paused.', {
      value: state === 'paused',
    }),
    ...gauge(
      'problem',
      'Whether the peer has a problem of this kind.',
      ...PROBLEM_CODES.map(code => ({
        value: status.problems.some(problem => problem.code === code),
        labels: { code },
      })),
    ),
    ...gauge('load_ratio', 'The share of its nearest limit that this peer uses.', {
      value: status.load,
    }),
    ...gauge('conflicts', 'The number of unresolved conflicts.', { value: status.conflicts }),
    ...gauge('disks', 'The lowest number of disks that hold a key.', { value: disks }),
    ...gauge('missing_peers', 'The number of peers that keys wait for.', { value: missing.length }),
    ...gauge(
      'peer_missing_since_timestamp_seconds',
      'When a peer was first missed.',
      ...missing.map(({ id, label, since }) => ({
        value: Date.parse(since) / 1_000,
        labels: { peer: id, label: label ?? '' },
      })),
    ),
    ...gauge('last_backup_timestamp_seconds', 'When the last backup was made; 0 for never.', {
      value: lastBackup === 'never' ? 0 : Date.parse(lastBackup) / 1_000,
    }),
  ];
  return `${lines.join('\n')}\n`;
}

/** Other peers choose their own ids and labels. */
function labelsText(labels: Record<string, string>): string {
  const escape = (text: string): string =>
    text.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${escape(value)}"`)
    .join(',');
}
