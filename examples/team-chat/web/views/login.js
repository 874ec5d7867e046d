// The form for signing in and signing up.

import { post } from "../model/backend.js";
import { byId, onSubmit } from "./dom.js";

export function showLogin() {
  byId("login").hidden = false;
  byId("login").querySelector("input")?.focus();
  onSubmit("login-form", async (fields, action) => {
    await post(action, fields);
    location.reload();
  });
}
