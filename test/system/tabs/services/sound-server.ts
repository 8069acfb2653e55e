import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { untilTrue } from '../../../../scripts/lab/processes.ts';

export function hasPulseAudio(): boolean {
  return spawnSync('pulseaudio', ['--version']).status === 0;
}

/**
 * Runs `work` with a PulseAudio server of its own, whose loudspeaker discards the sound. Firefox
 * runs no audio context without a loudspeaker. Browsers that `work` starts use this server.
 */
export async function withSoundServer<T>(work: () => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-sound-'));
  const socket = join(folder, 'socket');
  const modules = [
    'module-null-sink rate=48000 norewinds=1',
    `module-native-protocol-unix auth-anonymous=1 socket=${socket}`,
  ];
  const flags = ['-n', '--exit-idle-time=-1', '--use-pid-file=no', '--disable-shm'];
  const server = spawn('pulseaudio', [...flags, ...modules.map(module => `--load=${module}`)], {
    env: { PATH: process.env['PATH'], HOME: folder, XDG_RUNTIME_DIR: folder },
    stdio: 'ignore',
  });
  const ended = once(server, 'close');
  process.env['PULSE_SERVER'] = `unix:${socket}`;
  try {
    const isUp = await untilTrue(() => existsSync(socket), Boolean, 10_000);
    if (!isUp) throw new Error('pulseaudio did not start');
    return await work();
  } finally {
    delete process.env['PULSE_SERVER'];
    server.kill('SIGKILL');
    await ended;
    rmSync(folder, { recursive: true, force: true });
  }
}
