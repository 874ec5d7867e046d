// The reference of the HTTP API, from the node's own OpenAPI description.

import { loadAPI, operations } from "./declarations.js";
import { h } from "./dom.js";
import { pluralize } from "./format.js";
import { parley } from "./nodes.js";
import { action, formValue, link } from "./page.js";
import { badge, card, empty, longText, table } from "./parts.js";
import { fieldsOf, fieldTable, prose, referenced, typeOf } from "./schemas.js";

/** @typedef {import("./declarations.js").Declaration} Declaration */
/** @typedef {import("./schemas.js").Field} Field */

/** @type {Record<string, string>} The values of `x-retry`. */
const RETRIES = {
  repeat: "If the response is lost, repeat the request.",
  key: "If the response is lost, repeat the request with the same `Idempotency-Key`.",
  attempt: "If the response is lost, make a new attempt, with a higher number in `Parley-Attempt`.",
  never: "If the response is lost, do not repeat the request: it may have taken effect.",
};

/** The extensions of an operation that are true or absent. */
const NOTES = {
  "x-shareable": "The libraries may send it in a bulk.",
  "x-ignores-body": "Any body is ignored.",
  "x-body-is-data": "The body is stored, so it cannot contain parameters.",
};

/**
 * The route's name is the ID of an operation, or the name of a schema.
 * @param {import("./page.js").Route} route
 * @returns {import("./page.js").View<Declaration>}
 */
export function routesView({ name, query }) {
  /** @type {import("./dom.js").Content} The description never changes, so it is drawn once. */
  let content;
  return {
    title: name || "Routes",
    isPublic: true,
    load: loadAPI,
    draw: (api) => content ??= name ? details(api, name) : overview(api, query.get("search") ?? ""),
  };
}

/**
 * @param {Declaration} api
 * @param {string} search
 */
function overview(api, search) {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  /** @param {string} text */
  const matches = (text) => words.every((word) => text.toLowerCase().includes(word));
  const calls = operations(api).filter((call) => matches(searchText(call)));
  const objects = Object.entries(api.components.schemas)
    .filter(([name, schema]) => matches(`${name} ${fieldText(fieldsOf(schema))}`))
    .map(([name]) => h("a", { href: link("routes", name) }, name));
  return [
    card(pluralize(calls.length, "route"), searchForm(search),
      h("p", {}, "Any node answers any request. This view shows the node's ",
        h("a", { href: `${parley.node}/openapi.yaml` }, "OpenAPI description"), "."),
      calls.length + objects.length === 0 &&
        empty("Nothing found", "No route or object has all of these words.")),
    api.tags.map((/** @type {Declaration} */ tag) => {
      const rows = calls.filter(({ tags }) => tags.includes(tag.name)).map(routeRow);
      return rows.length > 0 && card(tag.name, tag.description,
        h("div.routes", {}, table(["Route", "ID", "Purpose"], rows)));
    }),
    objects.length > 0 && card("Objects", null, h("div.row.objects", {}, objects)),
  ];
}

/** @param {string} search */
function searchForm(search) {
  const onsubmit = action((form) => {
    location.hash = link("routes", "", { search: formValue(form, "search").trim() });
  });
  return h("form.search", { role: "search", onsubmit },
    h("input", {
      name: "search",
      type: "search",
      value: search,
      placeholder: "Path, field or words",
      "aria-label": "Path, field or words",
      autocomplete: "off",
      autocapitalize: "off",
    }),
    h("button", {}, "Find"));
}

/** @param {Declaration} call */
const routeRow = ({ operationId, method, path, summary }) => ({
  key: operationId,
  cells: [
    h("a.code", { href: link("routes", operationId) }, `${method} ${path}`),
    h("code", {}, operationId),
    prose(summary),
  ],
});

/**
 * Leaves out the errors that all routes share, which would match everywhere.
 * @param {Declaration} call
 */
function searchText(call) {
  const responses = Object.values(call.responses);
  const bodies = [call.requestBody, ...responses].flatMap(contentOf);
  const fields = [
    ...parametersOf(call),
    ...responses.flatMap(headersOf),
    ...bodies.flatMap(([, { schema }]) => fieldsOf(schema)),
  ];
  const outcomes = responses.map(({ description }) => description);
  return [call.operationId, call.method, call.path, call.summary, ...outcomes, fieldText(fields)]
    .join(" ");
}

/** @param {Field[]} fields */
const fieldText = (fields) =>
  fields.flatMap(({ name, schema }) => [name, schema.description, ...schema.enum ?? []]).join(" ");

/**
 * @param {Declaration} call
 * @returns {Field[]}
 */
const parametersOf = (call) =>
  (call.parameters ?? []).map((/** @type {Declaration} */ each) => ({
    name: each.name,
    place: each.in,
    isRequired: each.required,
    // A parameter is text anyway.
    schema: { ...each.schema, description: each.description, "x-converts": false },
  }));

/**
 * @param {Declaration} response
 * @returns {Field[]}
 */
const headersOf = (response) =>
  Object.entries(response.headers ?? {}).map(([name, { schema, description }]) =>
    ({ name, place: "header", isRequired: false, schema: { ...schema, description } }));

/**
 * The media types of a request or response, each with its schema and example.
 * @param {Declaration | undefined} message
 * @returns {[string, Declaration][]}
 */
const contentOf = (message) => Object.entries(message?.content ?? {});

/**
 * @param {Declaration} api
 * @param {string} name
 */
function details(api, name) {
  const call = operations(api).find(({ operationId }) => operationId === name);
  if (call) return routeDetails(api, call);
  if (!Object.hasOwn(api.components.schemas, name)) {
    return empty("There is no such route", "Choose one from the list of routes.");
  }
  const schema = api.components.schemas[name];
  return card("Fields", prose(schema.description), fieldTable(fieldsOf(schema), "optional"));
}

/**
 * @param {Declaration} api
 * @param {Declaration} call
 */
function routeDetails(api, call) {
  const notes = Object.entries(NOTES).filter(([key]) => call[key]).map(([, note]) => ` ${note}`);
  const isPublic = call.security?.length === 0;
  const parameters = fieldTable(parametersOf(call), "required");
  const responses = Object.entries(call.responses);
  return [
    card(`${call.method} ${call.path}`, isPublic ? badge("public", "good") : null,
      h("p", {}, prose(call.summary), ".", notes),
      h("p", {}, prose(RETRIES[call["x-retry"]])),
      h("p", {}, isPublic
        ? "It needs no token."
        : "On a closed cluster it needs a token. A refusal names the missing permission.")),
    parameters && card("Parameters", null, parameters),
    call.requestBody && card("Body", !call.requestBody.required && "optional",
      contentOf(call.requestBody).map((content) => body(content, "required"))),
    call["x-optional-body"] &&
      card("Body", "optional", h("p", {}, h("code", {}, call["x-optional-body"]))),
    responses.filter(([status]) => Number(status) < 400).map(([status, response]) =>
      card(`Response ${status}`, prose(response.description),
        fieldTable(headersOf(response), "required"),
        contentOf(response).map((content) => body(content, "optional")))),
    card("Errors", ["The body, if any, is a ", typeOf({ $ref: "Problem" })],
      table(["Status", "Meaning"],
        responses.filter(([status]) => Number(status) >= 400)
          .map(([status, response]) => errorRow(api, status, response)))),
  ];
}

/**
 * @param {[string, Declaration]} content
 * @param {import("./schemas.js").Mark} mark
 */
const body = ([mediaType, { schema, example }], mark) => [
  h("p", {}, h("code", {}, mediaType), schema.$ref && [": ", typeOf(schema)]),
  example && longText(JSON.stringify(example), "Example"),
  fieldTable(fieldsOf(schema), mark),
];

/**
 * @param {Declaration} api
 * @param {string} status
 * @param {Declaration} declared
 */
function errorRow(api, status, declared) {
  const response = declared.$ref ? api.components.responses[referenced(declared)] : declared;
  const headers = headersOf(response).map(({ name, schema }) =>
    h("div.note", {}, prose(`\`${name}\`: ${schema.description}`)));
  return { key: status, cells: [status, [prose(response.description), headers]] };
}
