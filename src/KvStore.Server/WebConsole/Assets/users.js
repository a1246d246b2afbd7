import { call } from "./api.js";
import { card, h, note, show, table } from "./dom.js";
import { bounds, visible } from "./format.js";

/** This page does not refresh itself, because the audit log records every listing of users. @param {View} view */
export function usersPage(view) {
  const page = h("div", "stack");
  view.load(async () => {
    const { users, roles } = await call("users");
    if (users.length === 0)
      return show(page, card("Users", h("p", "muted", "This cluster has no users. Enable TLS, then create the first with ",
        h("code", {}, "kvctl user init"), ".")));
    show(page,
      card("Users", table(["Name", "Roles", "Signs in with"], users.map(user =>
        [visible(user.name), user.roles.join(", ") || "–", user.hasPassword ? "password or certificate" : "certificate"]))),
      card("Roles", table(["Name", "Administers", "Keys"], roles.map(role => [
        visible(role.name), role.admin.join(", ") || "–",
        h("div", {}, ...role.permissions.map(each => h("div", {}, `${each.access} `,
          h("code", {}, bounds(each.start, each.end)),
          each.keyspace === "*" ? " in all keyspaces" : ` in ${visible(each.keyspace)}`))),
      ]))),
      note("Change users and roles with kvctl."));
  });
  return page;
}
