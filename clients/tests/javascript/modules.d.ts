// The types of Node.js would be a dependency, so its modules are untyped here.
declare module "node:*";
