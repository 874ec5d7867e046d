// Describes the schemas of the OpenAPI description in words and tables.

import { h } from "./dom.js";
import { link } from "./page.js";
import { badge, table } from "./parts.js";

/** @typedef {import("./declarations.js").Declaration} Declaration */
/** @typedef {import("./dom.js").Content} Content */
/** @typedef {{name: string, isRequired: boolean, schema: Declaration, place?: string}} Field */
/** @typedef {"required" | "optional"} Mark The kind of field that a table points out. */

/** The extensions that name other fields. */
const RELATIONS = {
  "x-requires": "Requires",
  "x-excludes": "Cannot be combined with",
  "x-ignored-without": "Ignored without",
};

/**
 * Shows the parts between backticks as code. Descriptions have no other markup.
 * @param {string} text
 */
export const prose = (text = "") =>
  text.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));

/**
 * The last part of a `$ref`.
 * @param {Declaration} reference
 */
export const referenced = (reference) => String(reference.$ref).replace(/.*\//, "");

/**
 * The fields of an object, including those of unnamed objects within it.
 * @param {Declaration} schema
 * @returns {Field[]}
 */
export const fieldsOf = (schema, prefix = "") =>
  Object.entries(schema.properties ?? {}).flatMap(([name, field]) => [
    { name: prefix + name, isRequired: Boolean(schema.required?.includes(name)), schema: field },
    ...fieldsOf(field, `${prefix}${name}.`),
    ...fieldsOf(field.items ?? {}, `${prefix}${name}[].`),
  ]);

/**
 * @param {Field[]} fields
 * @param {Mark} mark
 */
export const fieldTable = (fields, mark) =>
  fields.length > 0 && h("div.fields", {},
    table(["Name", "Type", "Meaning"], fields.map(({ name, isRequired, schema, place }) => ({
      key: `${place} ${name}`,
      cells: [
        [
          h("code", {}, name), " ", place && badge(place), " ",
          isRequired === (mark === "required") && badge(mark, "accent"),
        ],
        typeOf(schema),
        meaning(schema),
      ],
    }))));

/**
 * Such as "array of (string, 1 to 255 bytes), up to 1,000 items".
 * @param {Declaration} schema
 * @returns {Content}
 */
export function typeOf(schema) {
  if (schema.$ref) return h("a", { href: link("routes", referenced(schema)) }, referenced(schema));
  const alternatives = schema.anyOf?.map(typeOf) ?? schema.enum?.map(literal) ??
    [schema.type ?? "any"].flat().map((type) => typeName(type, schema));
  return [either(alternatives), bounds(schema).map((text) => `, ${text}`)];
}

/**
 * @param {string} type
 * @param {Declaration} schema
 * @returns {Content}
 */
function typeName(type, { format, items, additionalProperties }) {
  if (type === "string" && format) return `string (${format})`;
  const inner = type === "array" ? items : type === "object" && additionalProperties;
  if (typeof inner !== "object") return type;
  const isCompound = inner.enum || Array.isArray(inner.type) || bounds(inner).length > 0;
  return [`${type} of `, isCompound ? ["(", typeOf(inner), ")"] : typeOf(inner)];
}

/** @param {Declaration} schema */
function bounds(schema) {
  return [
    [schema.minimum, schema.maximum, ""],
    [schema.minLength || undefined, schema.maxLength, schema["x-unit"] ?? "bytes"],
    [schema.minItems || undefined, schema.maxItems, "items"],
    [undefined, schema.maxProperties, "members"],
    [undefined, schema["x-max-bytes"], "bytes"],
  ].flatMap(([minimum, maximum, unit]) => {
    const [low, high] = [minimum, maximum].map((value) => value?.toLocaleString("en"));
    if (high) return `${low ?? "up"} to ${high} ${unit}`.trim();
    if (unit && minimum === 1) return "not empty";
    return low ? `at least ${low} ${unit}`.trim() : [];
  });
}

/** @param {Declaration} schema */
const meaning = (schema) => [
  prose(schema.description),
  schema["x-converts"] && " Other JSON values are converted to text.",
  Object.entries(RELATIONS).map(([extension, words]) =>
    schema[extension] && [` ${words} `, either(schema[extension].map(literal)), "."]),
  schema.examples && [" Example: ", literal(schema.examples[0])],
];

/** @param {unknown} value */
const literal = (value) =>
  h("code", {}, value && typeof value === "string" ? value : JSON.stringify(value));

/** @param {Content[]} items */
const either = (items) =>
  items.map((item, index) => [index > 0 && (index < items.length - 1 ? ", " : " or "), item]);
