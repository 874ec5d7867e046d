// The backend serves the library under this path, as every node does.

export * from "../../../clients/javascript/index.js";
