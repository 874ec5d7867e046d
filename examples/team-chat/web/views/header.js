// The title of the open conversation, and the state of the connection.

import { byId, drawList, h, icon, setText } from "./dom.js";

/**
 * @param {import("../model/team.js").Team} team
 * @param {import("../model/conversation.js").Conversation | undefined} conversation
 */
export function drawHeader(team, conversation) {
  const { isCurrent, badgeCount: unread } = team.inbox;
  const [state, text] = isCurrent
    ? ["online", "Connected"]
    : team.isClosed ? ["closed", "Disconnected"] : ["connecting", "Connecting…"];
  byId("connection").dataset.state = state;
  setText(byId("connection"), text);
  byId("offline").hidden = isCurrent || (!conversation && !team.isClosed);
  setText(byId("offline"), team.isClosed
    ? "The connection has ended. Please reload the page."
    : "Reconnecting. What you write is sent afterwards.");

  document.title = `${unread > 0 ? `(${unread}) ` : ""}Team Chat`;
  byId("back").classList.toggle("has-unread", unread > (conversation?.entry.badgeCount ?? 0));
  if (!conversation) return;

  const { id, kind, title, creator, description = "" } = conversation.entry;
  drawList(byId("title"), [{ key: [id], create: () => h("span", {}, icon(kind), title) }]);
  const presence = conversation.members.includes(title) ? "Here now" : "Not here now";
  setText(byId("topic"), kind === "direct" ? presence : description);
  byId("manage").hidden = kind !== "private";
  byId("moderate").hidden = kind !== "public" || creator !== team.user;
}
