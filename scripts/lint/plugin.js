// The project's own rules for oxlint.

const isPlainList = node =>
  node?.type === 'ArrayExpression' &&
  !node.elements.some(element => element?.type === 'SpreadElement');

/** Returns the expression inside `as` and `satisfies`. */
function withoutTypes(node) {
  const isWrapped = node?.type === 'TSAsExpression' || node?.type === 'TSSatisfiesExpression';
  return isWrapped ? withoutTypes(node.expression) : node;
}

/**
 * Forbids `const [a, b] = [x, y]`, because a reader must count positions to find a name's value.
 * The same holds for an assignment. A swap such as `[a, b] = [b, a]` is allowed.
 */
const noPackedValues = {
  create(context) {
    const textsOf = list =>
      list.elements.map(node => (node ? context.sourceCode.getText(withoutTypes(node)) : ''));

    return {
      VariableDeclarator(node) {
        if (node.id.type !== 'ArrayPattern' || !isPlainList(withoutTypes(node.init))) return;

        context.report({ node, message: 'Declare each name in a statement of its own.' });
      },

      AssignmentExpression(node) {
        const values = withoutTypes(node.right);
        if (node.left.type !== 'ArrayPattern' || !isPlainList(values)) return;

        const isSwap = textsOf(node.left).join() === textsOf(values).reverse().join();
        if (isSwap) return;

        context.report({ node, message: 'Assign each value in a statement of its own.' });
      },
    };
  },
};

/**
 * Forbids `void (isOpen && close())`, which hides a decision and its effect in an expression.
 * `no-unused-expressions` forbids the same without `void`.
 */
const noLogicalStatements = {
  create: context => ({
    UnaryExpression(node) {
      if (node.operator !== 'void' || node.argument.type !== 'LogicalExpression') return;

      context.report({ node, message: 'Write this decision as an `if` statement.' });
    },
  }),
};

/**
 * Valibot collects every issue by default, so a list of a million wrong items costs a million issues. Most input comes
 * from other tabs or from visitors, and no caller reads more than the first issue.
 */
const parseAbortsEarly = {
  create: context => ({
    CallExpression(node) {
      const callee = context.sourceCode.getText(node.callee);
      if (callee !== 'v.parse' && callee !== 'v.safeParse') return;
      if (node.arguments.length > 2) return;

      context.report({ node, message: 'Pass { abortEarly: true } as the third argument.' });
    },
  }),
};

/** Whether the node is an argument of a call of this function, or of this constructor. */
const isPassedTo = (node, name) =>
  node.parent.callee?.name === name && node.parent.arguments.includes(node);

/**
 * A failed `import()` rejects with a `TypeError` without a code, so each one goes through `imported` of
 * `src/runtime/part.ts`. It may first select exports with `then`. `new Part` and `onDemand` call `imported` themselves.
 */
const noBareImport = {
  create: context => ({
    ImportExpression(node) {
      const { parent } = node;
      const isSelected = parent.type === 'MemberExpression' && parent.property.name === 'then';
      if (isPassedTo(isSelected ? parent.parent : node, 'imported')) return;

      const isLoader = parent.type === 'ArrowFunctionExpression';
      if (isLoader && (isPassedTo(parent, 'Part') || isPassedTo(parent, 'onDemand'))) return;

      context.report({ node, message: 'Pass this import to `imported`.' });
    },
  }),
};

export default {
  meta: { name: 'tabring' },
  rules: {
    'parse-aborts-early': parseAbortsEarly,
    'no-bare-import': noBareImport,
    'no-packed-values': noPackedValues,
    'no-logical-statements': noLogicalStatements,
  },
};
