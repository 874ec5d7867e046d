// Shows the login or the chat, and redraws the chat when the team or the address changes.

import { post } from "./model/backend.js";
import { Team } from "./model/team.js";
import { Composer } from "./views/composer.js";
import { setUpDialogs } from "./views/dialogs.js";
import { byId, showError } from "./views/dom.js";
import { drawHeader } from "./views/header.js";
import { showLogin } from "./views/login.js";
import { setUpPublicRooms } from "./views/public-rooms.js";
import { Sidebar } from "./views/sidebar.js";
import { Timeline } from "./views/timeline.js";

/** @param {import("./model/backend.js").Session} session */
function showChat(session) {
  const team = new Team(session, { onChange: redraw, onError: showError });
  const sidebar = new Sidebar(team);
  const composer = new Composer();
  const timeline = new Timeline(team, composer);
  const current = () => team.open(location.hash.slice(1));
  let isDrawDue = false;

  // A page of history arrives as many events, which should cause one draw.
  function redraw() {
    if (isDrawDue) return;
    isDrawDue = true;
    setTimeout(draw, 10);
  }

  function draw() {
    isDrawDue = false;
    const conversation = current();
    composer.draw(conversation);
    timeline.draw(conversation);
    drawHeader(team, conversation);
    sidebar.draw(conversation);
  }

  setUpDialogs(team, current);
  setUpPublicRooms(team, current);
  for (const type of ["hashchange", "visibilitychange", "resize"]) addEventListener(type, draw);
  addEventListener("beforeunload", (event) => {
    if (team.hasUnsentMessages) event.preventDefault();
  });
  byId("app").hidden = false;
  redraw();
}

try {
  const session = await post("session");
  if (session.user) showChat(session);
  else showLogin();
} catch (error) {
  showLogin();
  showError(error);
}
