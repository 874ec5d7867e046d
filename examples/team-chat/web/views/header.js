// The title of the open conversation, and the state of the connection.

import { byId, drawList, h, icon, setText } from "./dom.js";

/**
 * @param {import("../model/team.js").Team} team
 * @param {import("../model/conversation.js").Conversation | undefined} conversation
 */
export function drawHeader(team, conversation) {
  const [state, text] = team.isConnected
    ? ["online", "Connected"]
    : team.isClosed ? ["closed", "Disconnected"] : ["connecting", "Connecting…"];
  byId("connection").dataset.state = state;
  setText(byId("connection"), text);
  byId("offline").hidden = team.isConnected || (!conversation && !team.isClosed);
  setText(byId("offline"), team.isClosed
    ? "The connection has ended. Please reload the page."
    : "Reconnecting. What you write is sent afterwards.");

  const unread = [...team.conversations.values()].reduce((sum, each) => sum + each.unreadCount, 0);
  document.title = `${unread > 0 ? `(${unread}) ` : ""}Team Chat`;
  byId("back").classList.toggle("has-unread", unread > (conversation?.unreadCount ?? 0));
  if (!conversation) return;

  const { id, kind, title, topic } = conversation;
  drawList(byId("title"), [{ key: [id], create: () => h("span", {}, icon(kind), title) }]);
  const presence = team.isOnline(title) ? "Online" : "Offline";
  setText(byId("topic"), kind === "direct" ? presence : topic);
  byId("manage").hidden = kind !== "private";
}
