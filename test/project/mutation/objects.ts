import { mutantsOf, type Area } from './mutant.ts';

const ANSWER = '    this.turn.effects.push(finish);';
const HAS_ERROR = "answer.kind === 'done' && answer.replies?.some(({ error }) => error)";

export const objectsArea: Area = {
  name: 'objects',
  tests: [
    'test/services/objects/rivalry.test.ts',
    'test/services/objects/hosts.test.ts',
    'test/services/objects/calls.test.ts',
    'test/services/objects/due.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/objects/store/workspace.ts': {
      'objects-no-stamp-check': {
        source:
          '    this.tx.partition(PLACES.object(ref)).assume(KEYS.head(head.birth), version);\n',
        replacement: '',
        why: 'A host commits over changes that it has not seen.',
      },
    },
    'src/services/objects/host/turn.ts': {
      'objects-reply-before-commit': {
        source: ANSWER,
        replacement: `    if (${HAS_ERROR}) this.turn.effects.push(finish);\n    else finish();`,
        why: 'A caller gets the reply of a turn that then fails to commit.',
      },
      'objects-error-before-commit': {
        source: ANSWER,
        replacement: `    if (${HAS_ERROR}) finish();\n    else this.turn.effects.push(finish);`,
        why: 'A deposed host answers with an error from stale state.',
      },
    },
    'src/services/objects/host/sweep-job.ts': {
      'objects-no-floor': {
        source: '    workspace.change(ref, { head: { floor } });\n',
        replacement: '',
        why: 'A batch whose row was removed runs again.',
      },
    },
    'src/services/objects/caller/link.ts': {
      'objects-session-by-run': {
        source: 'const { session, number, birth, since, encoded: calls } = batch;',
        replacement:
          'const { number, birth, since, encoded: calls } = batch;\nconst session = `${this.#tab.ring.id} ${this.#tab.ring.metrics().incarnation}`;',
        why: 'A page that thaws repeats its batch under another name, and it runs again.',
      },
    },
    'src/services/objects/host/batch-job.ts': {
      'objects-lower-batch-runs': {
        source: "typeof found === 'number' && found > number",
        replacement: 'false',
        why: 'A late batch runs after its successor.',
      },
    },
    'src/services/objects/host/caller-rows.ts': {
      'objects-rows-never-forgotten': {
        source: 'this.#validAt === `${head.origin} ${head.turn}`',
        replacement: "this.#validAt !== ''",
        why: 'A host does not see the row of a commit whose outcome was unknown, and runs its batch again.',
      },
    },
    'src/services/objects/store/execution.ts': {
      'objects-failed-writes-commit': {
        source: '        this.#writeCount += 1;\n',
        replacement: '',
        why: 'What a method wrote to its transaction commits although it threw.',
      },
    },
    'src/services/objects/store/rivalry.ts': {
      'objects-no-pause-for-rivals': {
        source: 'last && last.turn !== head.turn ? head.holder : null',
        replacement: 'null',
        why: 'A transaction never gets past a busy host.',
      },
    },
    'src/services/objects/host/wake-job.ts': {
      'objects-post-kept': {
        source: 'if (count > 0) writeSegment(workspace.tx, ref, id, rest);',
        replacement:
          'if (count > 0 && rest.length === 0) writeSegment(workspace.tx, ref, id, rest);',
        why: 'Posts of a segment that takes several turns run again.',
      },
    },
  }),
};
