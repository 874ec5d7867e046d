// For signatures.py: prints the declarations of OLD.d.ts that NEW.d.ts does more than extend.
//
//     node signatures.mjs typescript.js OLD.d.ts NEW.d.ts
//
// It compares syntax, so it also reports a type that is only written differently. Assignability
// would be too lenient: it allows removing an option, and narrowing the parameter of a method.

import { readFileSync } from "node:fs";
import process from "node:process";

/** @typedef {import("../../clients/javascript/index.js").Json} Syntax */

const ts = (await import(process.argv[2])).default;
/** @type {Syntax[][]} */
const [before, after] = process.argv.slice(3).map((/** @type {string} */ path) => {
  return ts.createSourceFile(path, readFileSync(path, "utf8"), ts.ScriptTarget.Latest, true)
    .statements;
});

/** @param {Syntax} node */
function children(node) {
  /** @type {Syntax[]} */
  const all = [];
  ts.forEachChild(node, (/** @type {Syntax} */ child) => void all.push(child));
  return all.filter((child) => !(ts.isParameter(node) && child === node.name));
}

/**
 * True for a type whose values go from the program to the library.
 * @param {Syntax} node
 * @returns {boolean}
 */
function isInput(node) {
  if (ts.isInterfaceDeclaration(node)) return /(Options?|Settings)$/.test(node.name.text);
  return !ts.isSourceFile(node) && ts.isParameter(node) !== isInput(node.parent);
}

/**
 * @param {Syntax} added
 * @param {Syntax} owner As it was. Programs create records, but not the objects that have methods.
 */
function isHarmless(added, owner) {
  if (added.questionToken) return true;
  if (ts.isUnionTypeNode(added.parent)) {
    return isInput(added) || added.literal?.kind === ts.SyntaxKind.StringLiteral;
  }
  if (ts.isIntersectionTypeNode(added.parent)) {
    return added.members?.every((/** @type {Syntax} */ member) => member.questionToken);
  }
  if (added === added.parent.questionToken) return isInput(added);
  return ts.isClassDeclaration(owner) || owner.members?.some(ts.isMethodSignature);
}

/**
 * The parts of `was` that `now` lacks, and those that it must not add.
 * @param {Syntax} was
 * @param {Syntax} now
 * @returns {Syntax[]}
 */
function differences(was, now) {
  const isWrapped = was.kind !== now.kind;
  const isCombined = ts.isUnionTypeNode(now) || ts.isIntersectionTypeNode(now);
  if (isWrapped ? !isCombined : was.text !== now.text) return [was];
  const rest = children(now);
  const missing = (isWrapped ? [was] : children(was)).filter((part) => {
    const index = rest.findIndex((each) => differences(part, each).length === 0);
    if (index < 0) return true;
    const skipped = rest.slice(0, index);
    rest.splice(index, 1);
    // Only members and alternatives may change their order.
    const hasMoved = skipped.some(ts.isParameter(part) ? ts.isParameter : ts.isTypeNode);
    return hasMoved && !isCombined;
  });
  return [...missing, ...rest.filter((added) => !isHarmless(added, was))];
}

for (const was of before) {
  const name = was.name?.text ?? was.getText();
  const now = after.find((each) => (each.name?.text ?? each.getText()) === name);
  for (const part of now ? differences(was, now) : [was.name ?? was]) {
    const verdict = part.getSourceFile() === was.parent ? "missing" : "incompatible addition";
    console.log(`${verdict}: ${name}: ${part.getText().replace(/\s+/g, " ")}`);
  }
}
