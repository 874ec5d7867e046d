// A minimal virtual DOM. Views describe their content on each refresh, and `render` patches only
// the differences, so elements keep their focus, selection, scroll position and input. Strings
// become text nodes: nothing here parses HTML.

/**
 * Attributes, handlers such as `onclick`, `key` (the identity of a list item), and `created`
 * (called once with the new element).
 * @typedef {Record<string, any>} Properties
 * @typedef {{tag: string, properties: Properties, children: Content[]}} Description
 * @typedef {Description | string | number | false | null | undefined | Contents} Content
 * @typedef {{[index: number]: Content, length: number}} Contents
 * @typedef {{key: string, description?: Description}} Drawn
 */

const SVG = "http://www.w3.org/2000/svg";

/** @type {WeakMap<Node, Drawn>} */
const drawn = new WeakMap();

/**
 * Describes an element. The tag may have classes, as in "p.soft".
 * @param {string} selector
 * @param {Properties} properties
 * @param {Content[]} children
 * @returns {Description}
 */
export function h(selector, properties = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const names = [...classes, properties.class].filter(Boolean).join(" ");
  return { tag, properties: { ...properties, class: names || undefined }, children };
}

/** @param {string} id */
export const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * @param {Element} parent
 * @param {Content} content
 */
export function render(parent, content) {
  const desired = new Map(flatten(content, ""));
  /** @type {Map<string, ChildNode>} */
  const kept = new Map();
  // Remove first, so that the other nodes need not move, which would lose the focus.
  for (const child of [...parent.childNodes]) {
    const key = drawn.get(child)?.key;
    if (key !== undefined && desired.has(key)) kept.set(key, child);
    else child.remove();
  }
  let next = parent.firstChild;
  for (const [key, item] of desired) {
    const node = kept.get(key) ?? create(parent, item);
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
    if (typeof item === "string") {
      if (node.nodeValue !== item) node.nodeValue = item;
      drawn.set(node, { key });
    } else {
      update(/** @type {Element} */ (node), key, item);
      if (!kept.has(key)) item.properties.created?.(node);
    }
  }
}

/**
 * An item without a key is identified by its path. Absent items count, so they shift nothing.
 * @param {Content} content
 * @param {string} path
 * @returns {[string, Description | string][]}
 */
function flatten(content, path) {
  if (content === false || content === null || content === undefined || content === "") return [];
  if (typeof content !== "object") return [[path, String(content)]];
  if (!("tag" in content)) {
    return Array.from(content).flatMap((item, index) => flatten(item, `${path}.${index}`));
  }
  const { key } = content.properties;
  return [[content.tag + (key === undefined ? path : `#${key}`), content]];
}

/**
 * @param {Element} parent
 * @param {Description | string} item
 * @returns {ChildNode}
 */
function create(parent, item) {
  if (typeof item === "string") return document.createTextNode(item);
  return item.tag === "svg" || parent.namespaceURI === SVG
    ? document.createElementNS(SVG, item.tag)
    : document.createElement(item.tag);
}

/**
 * @param {Element} node
 * @param {string} key
 * @param {Description} description
 */
function update(node, key, description) {
  const earlier = drawn.get(node)?.description;
  if (earlier === description) return;
  const { properties, children } = description;
  const before = earlier?.properties ?? {};
  for (const name of Object.keys({ ...before, ...properties })) {
    const value = properties[name];
    if (value === before[name] || name === "key" || name === "created") continue;
    if (name.startsWith("on")) Reflect.set(node, name, value || null);
    else if (value === undefined || value === false) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? "" : String(value));
  }
  drawn.set(node, { key, description });
  render(node, children);
}
