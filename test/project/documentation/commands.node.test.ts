import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { commandOf } from '../../../member/command.ts';
import { ROOT } from '../../support/runner/files.ts';
import { BLOCKS, read } from './pages.ts';

/*
 * Goal: the shell commands in the documentation exist and have the flags that it gives them. Most of them start a
 * server or a long simulation, and have tests of their own, so this test only compares them with their `--help`.
 */

const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };

/** Commands of other projects. */
const FOREIGN =
  /^(npm (install|init|pack|ci)|npx (vite|esbuild)|openssl|age-keygen|systemctl|node|cd|git)\b/;

/** `npm run NAME`, `npm start` and `npm test`; and the package's commands, which have scripts of the same name. */
const OURS = /^(?:npm (?:run )?|npx tabring-|ExecStart=\S+\/tabring-)([\w:-]+)(.*)$/;

const usages = new Map<string, string>();

function flagsOf(script: string, rest: string): string[] {
  if (script === 'member') usages.set(script, commandOf(rest.trim().split(' ')[0]).usage);
  const usage =
    usages.get(script) ?? execSync(`npm run ${script} -- --help`, { cwd: ROOT, encoding: 'utf8' });
  usages.set(script, usage);
  return usage.match(/--[a-z][\w-]*/g) ?? [];
}

function commandsOf(language: string, code: string): string[] {
  if (language !== 'sh') return code.match(/^ExecStart=.*/gm) ?? [];
  return code
    .replaceAll('\\\n', '')
    .replaceAll(/(^| )#.*/gm, '')
    .split(/\n|&&/)
    .map(command => command.trim().replace(/^([A-Z_]+=\S+ +)+/, ''))
    .filter(command => command !== '' && !FOREIGN.test(command));
}

describe('the commands at', () => {
  for (const { place, language, code } of BLOCKS) {
    const commands = commandsOf(language, code);
    if (commands.length === 0) continue;
    it(`${place} exist, and have these flags`, () => {
      for (const command of commands) {
        const [, script = '', rest = ''] = OURS.exec(command) ?? [];
        assert.ok(Object.hasOwn(scripts, script), `unknown command: ${command}`);
        for (const flag of rest.match(/(?<= )--[a-z][\w-]*/g) ?? []) {
          assert.ok(flagsOf(script, rest).includes(flag), `${script} has no flag ${flag}`);
        }
      }
    });
  }
});
